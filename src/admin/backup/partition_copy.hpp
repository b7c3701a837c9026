#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// A partition's records in the store so far. It may begin with those of an earlier backup.
struct partition_copy {
  enum class origin : std::uint8_t { this_run, earlier_backup, interrupted_backup };

  topic_id topic;
  /// Its `end` is where the copy goes on.
  saved_partition saved;
  origin from = origin::this_run;
  /// A tombstone that the copy lacks can't have been compacted before this time.
  std::int64_t since_ms = 0;
  /// The shortest `delete.retention.ms` since then. Empty if the topic wasn't compacted.
  std::optional<std::int64_t> tombstone_retention_ms;
  /// Part of the pieces' keys. It grows when written pieces are discarded, so that no key is written twice.
  unsigned generation = 0;
  bool has_written = false;

  /// Forgets the records, and begins at that offset.
  void restart_at(offset start);
};

struct copy_request {
  std::string backup_id;
  topic_partition of;
  offset start{0};
  offset end{0};
  /// Whether to copy beyond `end` if compaction has replaced records by later ones.
  bool follows_compaction = false;
  /// Whether to read an earlier run's pieces before they are kept.
  bool verifies = true;
  bool is_tiered = false;
  std::size_t piece_bytes = 0;
  std::int32_t fetch_bytes = 0;
  /// Called after each piece, with its size.
  std::function<void(std::size_t bytes)> on_piece;
};

enum class copy_outcome : std::uint8_t {
  /// The copy is the partition as it was at the requested end.
  exact,
  /// Records were deleted or compacted before they were read. The copy is a later state of the partition.
  later_state,
  /// Compaction may have replaced records by later ones. The copy is valid only once it is extended to a new end.
  needs_new_end,
  /// The log was truncated or replaced, so offsets that were read earlier don't fit the copy.
  other_history,
};

/// Extends `copy` to the requested end. It keeps the records that it has only if they are undamaged and complete, and
/// the log still continues them.
/// Errors: `invalid_update_version` if the log changes faster than it can be read; those of the cluster and the store.
[[nodiscard]] result<copy_outcome> copy_partition(const surroundings& with, worker& by, const copy_request& request,
                                                  partition_copy& copy);

}  // namespace moldau::backup
