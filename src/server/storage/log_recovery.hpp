#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/log.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/epoch_cache.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_summary.hpp"
#include "server/storage/producer_state.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

class bulk_sync;

/// A log as it was found on disk, ready to be opened on its core.
struct loaded_log {
  std::string directory;
  topic_partition partition;
  moldau::topic_id topic_id;
  log_options options;
  /// Ascending, at least one; the last is active and has its indexes.
  std::vector<std::shared_ptr<segment>> segments;
  offset log_start{0};
  offset log_end{0};
  /// What lies below is in the indexes' files and in a snapshot of the producers.
  offset saved{0};
  epoch_cache epochs;
  producer_state producers;
  /// The newest snapshot file, if it isn't at a segment's base.
  std::optional<offset> snapshot;
  /// Of the snapshot that the producers were loaded from.
  snapshot_checksum loaded_snapshot;
  /// How many bytes were checked record batch by record batch.
  std::uint64_t recovered_bytes = 0;
  /// Bytes of a torn tail that were cut off.
  std::uint64_t truncated_bytes = 0;
  /// Always `intact` unless the log is replicated.
  log_integrity integrity = log_integrity::intact;
  bool has_lost_records = false;
  /// The offset at which the log should start, if its oldest segments are missing.
  std::optional<offset> missing_from;
  std::vector<segment_gap> gaps;
  std::vector<set_aside_file> set_aside;
  bool checks_segments = false;
  bool replicated = false;
};

/// Loads a partition's folder: finishes or undoes what compaction left half done, checks what the last process may not
/// have finished (from the recovery point on, unless it stopped cleanly), cuts off what is torn, and rebuilds indexes
/// and producer state as far as they are needed. Makes the folder and its first segment if they aren't there.
/// Blocks: on a worker. With `bulk`, the caller syncs the file system before this call, and again before it uses the
/// log. Errors: `io_error`, `disk_full`; `inconsistent_topic_id` if the folder belongs to another topic;
/// `kafka_storage_error` if what was synced can't be read back.
[[nodiscard]] result<loaded_log> load_log(rt::file_system& files, const log_open_options& options,
                                          const storage_options& storage, std::int64_t now_ms, const base::logger& log,
                                          const bulk_sync* bulk = nullptr);

/// A partition's topic id from its folder; the summary stands in for a missing or damaged
/// `partition.metadata`. Nothing if neither says. Blocks.
[[nodiscard]] result<std::optional<topic_id>> read_topic_id(rt::file_system& files, const std::string& directory);

}  // namespace moldau::storage
