#pragma once

#include <string>
#include <vector>

#include "backup/workers.hpp"

namespace moldau::backup {

struct create_options {
  /// Empty: all topics but those of the coordinators.
  std::vector<std::string> topics;
  /// Shares no piece with the previous backup.
  bool is_full = false;
  bool has_acls = true;
};

/// Copies the committed records that the previous backup lacks, and writes a catalog of everything.
[[nodiscard]] result<catalog> create_backup(const surroundings& with, const create_options& options);

}  // namespace moldau::backup
