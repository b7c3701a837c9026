#pragma once

#include <set>
#include <string>
#include <string_view>

namespace moldau::backup {

/// Stands for the backup of a restore that has recorded none, as those of 0.5 and earlier. It sorts before all ids.
inline constexpr std::string_view unknown_backup = "0";

/// The ids of the backups that restores have put into a topic. A later restore replaces only values from these. They
/// are further fields of the topic's `moldau.origin`, which its other readers ignore.
struct restore_history {
  /// The topic's settings and its groups' offsets may come from these: the last finished restore, and interrupted ones.
  std::set<std::string> backups;
  /// The cluster's ACLs may come from these.
  std::set<std::string> acl_backups;

  [[nodiscard]] static restore_history parse(std::string_view origin);
  /// The fields to append to the origin's text.
  [[nodiscard]] std::string to_text() const;
};

}  // namespace moldau::backup
