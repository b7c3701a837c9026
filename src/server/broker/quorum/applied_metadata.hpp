#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/host_disks.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

/// Identifies a committed batch of the metadata log. Offsets and epochs repeat after a rollback; the checksum doesn't.
struct committed_batch {
  offset last;
  leader_epoch epoch;
  std::uint32_t crc = 0;
};

/// The end of every message about metadata that is lost or has another history.
inline constexpr std::string_view lost_metadata_advice =
    "This node keeps its data. If metadata was formatted again, rolled back or restored from a backup, follow \"When "
    "the controllers have lost the metadata\" in the recovery guide";

/// Records in each log directory the last change of the metadata that the broker has acted on.
///
/// The record is durable before a log acts on the change, so logs never depend on later metadata. A metadata log that
/// lacks the recorded batch is therefore older than the logs. The file has two slots that are overwritten in turn: a
/// torn write spoils only one, and a full disk needs no new block. Lives on core 0.
class applied_metadata {
 public:
  static constexpr std::string_view file_name = ".moldau-applied-metadata";
  /// The operator creates this file in a log directory to go on with older metadata.
  static constexpr std::string_view acceptance_file_name = "accept-older-metadata";
  /// With this word in that file, replicas without a folder start empty.
  static constexpr std::string_view missing_folders_word = "missing";

  /// `ids` are those of `directories`, in the same order.
  applied_metadata(rt::world& world, const std::vector<std::string>& directories, const std::vector<directory_id>& ids);

  /// Ignores files that can't be read, or that were written before their directory was formatted again.
  [[nodiscard]] rt::task<void> load();
  /// The latest batch that a directory has recorded. After `load`, nothing if older metadata is accepted.
  [[nodiscard]] const std::optional<committed_batch>& batch() const { return batch_; }
  /// The logs may hold producer ids below this one.
  [[nodiscard]] producer_id next_producer_id() const { return next_producer_id_; }

  /// Notes a later batch, which `save` writes.
  void advance(const committed_batch& batch, producer_id next_producer_id);
  /// Durably writes one directory's file. A full disk that has no file yet causes only a warning.
  [[nodiscard]] rt::task<result<void>> save(std::size_t directory);

  [[nodiscard]] bool accepts_older() const { return !acceptance_files_.empty(); }
  [[nodiscard]] bool accepts_missing_folders() const { return accepts_missing_folders_; }
  /// The operator's file, or where to create it.
  [[nodiscard]] std::string acceptance_path() const;
  /// Removes the operator's files, so that the next rollback is noticed again.
  [[nodiscard]] rt::task<result<void>> end_acceptance();

 private:
  struct directory_file {
    std::string directory;
    /// A checksum of the directory's id.
    std::int64_t owner = 0;
    /// Of the latest slot; 0 while there is no valid file.
    std::int64_t sequence = 0;
    bool has_warned = false;
    /// Its own, so that a hung disk blocks no others. Null before the first `save`.
    rt::worker_group* workers = nullptr;
    std::unique_ptr<storage::async_mutex> saving;
  };

  void load_slots(directory_file& file, std::string_view content);

  rt::world& world_;
  std::vector<directory_file> files_;
  std::optional<committed_batch> batch_;
  producer_id next_producer_id_{0};
  std::vector<std::string> acceptance_files_;
  bool accepts_missing_folders_ = false;
};

}  // namespace moldau::broker
