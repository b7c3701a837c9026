#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/quorum/applied_metadata.hpp"
#include "server/storage/offset_gate.hpp"

namespace moldau::metadata {
class image;
struct image_update;
}  // namespace moldau::metadata
namespace moldau::storage {
class log_manager;
}

namespace moldau::broker {

class metadata_log;

/// Writes a broker's `applied_metadata` to its log directories, each at its own pace.
///
/// A log may act on a change of the metadata only after its directory has recorded that change. The image itself
/// doesn't wait for the record. Lives on core 0.
class metadata_recorder {
 public:
  /// `ids` are those of `directories`, in the same order.
  metadata_recorder(rt::world& world, const std::vector<std::string>& directories,
                    const std::vector<directory_id>& ids);

  [[nodiscard]] applied_metadata& applied() { return applied_; }
  /// From now on a failed write fails its directory. Before, a later image tries again.
  void attach(storage::log_manager& logs) { logs_ = &logs; }

  /// Begins to record an image. Call it before the image is published. It waits only for the metadata log's disk.
  rt::task<void> note(const metadata::image_update& update, metadata_log& from);
  /// The position that covers every image noted so far.
  [[nodiscard]] offset target() const { return target_; }

  /// Returns when the directory has recorded `target`, or has failed.
  rt::task<void> await_recorded(std::size_t directory, offset target);
  /// Returns when some directory has recorded `target`, or all have failed.
  rt::task<void> await_recorded_anywhere(offset target);
  [[nodiscard]] bool is_recorded_anywhere(offset target) const { return anywhere_.reached() >= target; }

  void directory_failed(std::size_t directory);
  /// Waits for the writes in progress.
  rt::task<void> drained() { return saving_.drained(); }

 private:
  struct directory_record {
    storage::offset_gate recorded;
    /// The position that the file has. After a failed write it is below that of `recorded`.
    offset saved{0};
    bool is_saving = false;
  };

  rt::task<void> advance_target(const metadata::image& image, metadata_log& from);
  rt::task<void> save_until_current(std::size_t directory);
  rt::task<result<void>> save_once(std::size_t directory);

  applied_metadata applied_;
  storage::log_manager* logs_ = nullptr;
  std::deque<directory_record> directories_;
  storage::offset_gate anywhere_;
  offset target_{0};
  bool has_unnoted_change_ = false;
  rt::gate saving_;
};

}  // namespace moldau::broker
