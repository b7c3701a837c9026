#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "manifests.hpp"
#include "table_client.hpp"

/// Commits files together with the offsets that they cover.
///
/// A commit is a compare-and-swap of those offsets: it applies only while the table has the positions at which its
/// records were collected, and the catalog accepts it only on the snapshot that was compared. So of two tasks with the
/// same records, or two attempts of one, at most one succeeds.
namespace moldau::connectors::iceberg {

/// The table has changed so that the collected records can't be committed. They must be read again.
inline constexpr errc stale_progress = errc::producer_fenced;

/// A snapshot whose files and manifests are written.
struct staged_snapshot {
  std::int64_t id = unique_number();
  std::string table_uuid = {};
  /// Ends with a slash.
  std::string metadata_folder = {};
  std::vector<manifest_file> manifests = {};
  /// Of the data and delete files.
  std::int64_t file_bytes = 0;
  /// Both have the same partitions.
  table_progress from = {};
  table_progress to = {};
  /// Table properties that the commit also sets.
  connect::properties properties = {};
  /// Set if the deletes reach all rows only while this is the table's only partition spec.
  std::optional<std::int32_t> sole_spec_id = {};
  /// An earlier call of `commit_snapshot` may have succeeded.
  bool is_repeated = false;
};

/// Loads a table that was loaded before. Errors: `stale_progress` if it was dropped or replaced.
[[nodiscard]] result<table_state> reload(const table_client& table, const std::string& uuid,
                                         snapshot_scope scope = snapshot_scope::refs);
/// Errors: `stale_progress` unless the table has these positions.
[[nodiscard]] result<void> check_progress(const table_client& table, const table_state& state,
                                          const table_progress& expected);

/// After a retriable error the outcome is unknown; calling it again is safe. Errors: also `stale_progress`.
[[nodiscard]] result<void> commit_snapshot(const table_client& table, const staged_snapshot& staged);

/// Forgets the positions of these partitions with an empty snapshot, which also fences their earlier readers.
[[nodiscard]] result<void> reset_progress(const table_client& table, std::span<const connect::topic_offset> partitions);

}  // namespace moldau::connectors::iceberg
