#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

struct create_options {
  /// Empty: all topics but those of the coordinators.
  std::vector<std::string> topics;
  /// Regular expressions of topics to leave out.
  std::vector<std::string> excluded;
  /// Shares no piece with the previous backup.
  bool is_full = false;
  bool has_acls = true;
  /// Reads the pieces of earlier backups before it shares them.
  bool verifies = true;
  /// For a transaction that is open at the start.
  std::int64_t transaction_wait_ms = 5000;
  std::size_t piece_bytes = 16U << 20U;
  std::int32_t fetch_bytes = 4 << 20;
};

/// Copies the committed records that the previous or an interrupted backup lacks, and writes a catalog of everything.
/// Each partition is saved in a state that it had during the call. After an error there is no new backup.
/// The backup is incomplete if a line of its `left_out` `is_about_records`.
[[nodiscard]] result<catalog> create_backup(const surroundings& with, const create_options& options);

}  // namespace moldau::backup
