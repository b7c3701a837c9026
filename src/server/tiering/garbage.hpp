#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "server/tiering/core_context.hpp"

/// Deletes the objects that no segment owns. Each rule is safe with outdated metadata too, so no fencing is needed.
namespace moldau::tiering {

/// Awaits `visit` for each entry of a listing, which is `list` or `list_uploads`. Stops at the first error.
[[nodiscard]] rt::task<result<void>> for_each_object(
    core_context& core, object_store::operation listing, std::string folder,
    std::function<rt::task<result<void>>(const object_store::entry&)> visit);

/// Removes all objects and unfinished uploads under `folder`, and returns how many there were.
[[nodiscard]] rt::task<result<std::size_t>> remove_folder(core_context& core, std::string folder);

struct sweep_result {
  /// There are objects with the next number: those become garbage once that number is skipped.
  bool has_next_number = false;
  /// Unlisted segments with the object `keep_marker_name`.
  std::size_t kept_segments = 0;
};

/// Removes the objects of a partition whose number has been used up, and which `remote` doesn't list.
///
/// It keeps the segments that `keep_forgotten_segments` has marked, and the batches below `local_start` that no listed
/// segment holds. They are the only copy of records that were uploaded before the metadata was rolled back.
[[nodiscard]] rt::task<result<sweep_result>> sweep_partition(core_context& core, std::string folder,
                                                             std::shared_ptr<const metadata::remote_log> remote,
                                                             offset local_start);

/// Removes the objects of deleted topics, on the active broker with the lowest id.
class deleted_topics {
 public:
  explicit deleted_topics(core_context& core) : core_(core) {}
  /// Returns at once if the last round is still running.
  [[nodiscard]] rt::task<void> sweep();

 private:
  rt::task<result<void>> sweep_topic(topic_id id, std::string name);

  core_context& core_;
  /// When each topic's folder was first found empty.
  std::map<topic_id, rt::time_point> empty_since_;
  bool is_running_ = false;
};

}  // namespace moldau::tiering
