#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/txn_index.hpp"

namespace moldau::storage {

// Kafka's indexes have no checksums, and a segment without aborted transactions has no transaction index at all, so
// the files can't show that one was deleted, cut short or replaced by an older copy. The summary is a file in a
// partition's folder that says what they held when they were last written. It vouches only for what it lists: an
// outdated summary costs a scan of the batches' headers, and no data.

struct segment_summary {
  offset base;
  /// Its indexes cover the offsets below this.
  offset end;
  std::uint64_t log_bytes = 0;
  std::uint64_t offset_index_bytes = 0;
  std::uint64_t time_index_bytes = 0;
  std::uint64_t aborted_count = 0;
  std::uint32_t aborted_checksum = 0;
  /// -1 if it isn't known.
  std::int64_t max_timestamp_ms = -1;

  /// Whether `entries` begin with the aborted transactions that this lists.
  [[nodiscard]] bool matches_aborted(std::span<const aborted_entry> entries) const;
};

struct snapshot_checksum {
  offset at = no_offset;
  /// CRC-32C of the whole file.
  std::uint32_t value = 0;
};

struct log_summary {
  moldau::topic_id topic_id;
  offset log_start;
  /// Of the newest snapshot of the producers.
  snapshot_checksum snapshot;
  /// Ascending, at least one: the finished segments, and the one after them.
  std::vector<segment_summary> segments;

  /// Null if it doesn't list that segment.
  [[nodiscard]] const segment_summary* find(offset base) const;
};

[[nodiscard]] std::uint32_t checksum_of(std::span<const aborted_entry> entries);

/// Nothing if the folder has no summary, a damaged one, or one that lists none of its segments. Blocks.
[[nodiscard]] result<std::optional<log_summary>> read_summary(rt::file_system& files, const std::string& directory);
/// Durably replaces the summary, unless it is the same already. Blocks.
[[nodiscard]] result<void> write_summary(rt::file_system& files, const std::string& directory,
                                         const log_summary& summary);
/// The same without a sync or a new file. A power cut may leave a summary with a wrong checksum, which is ignored.
[[nodiscard]] result<void> overwrite_summary(rt::file_system& files, const std::string& directory,
                                             const log_summary& summary);

}  // namespace moldau::storage
