#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

struct restore_options {
  /// Empty: the newest backup.
  std::string id;
  /// Empty: all. Otherwise only these and the groups' offsets in them, with their denials, but without grants and
  /// quotas.
  std::vector<std::string> topics;
  /// Regular expressions of topics to leave out.
  std::vector<std::string> excluded;
  /// 0: each topic's own.
  std::int16_t replication_factor = 0;
  /// They replace the saved settings of every topic, or with a name such as "orders:retention.ms" those of one.
  std::map<std::string, std::string> settings;
  bool has_acls = true;
  /// Restores the only topic of `topics` under this name, without the groups' offsets.
  std::string new_name = {};
};

/// Restores topics that are missing or empty, and continues those that an earlier restore has written. It refuses
/// others before it changes anything, and keeps the offsets that a group has moved itself. Returns the restored part.
[[nodiscard]] result<catalog> restore_backup(const surroundings& with, const restore_options& options);

}  // namespace moldau::backup
