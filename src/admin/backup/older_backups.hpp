#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/backup/archive.hpp"
#include "admin/backup/restore_history.hpp"

namespace moldau::backup {

/// Leaves only the topic `from`, if there is one, under the name `to`. Sinks and groups know nothing of that name.
void rename_only_topic(catalog& in, const std::string& from, const std::string& to);

/// The backups before the one that is being restored. The cluster may hold one of them. Thread safe.
class older_backups {
 public:
  explicit older_backups(const catalog& of) : of_(of) {}

  /// For a restore under another name: the catalogs then have only that topic, as `rename_only_topic` leaves them.
  void rename(std::string from, std::string to) { renaming_.emplace(std::move(from), std::move(to)); }

  /// Only for the thread that runs the restore, while no worker runs.
  [[nodiscard]] restore_history& history_of(const std::string& topic) { return histories_[topic]; }
  /// The backups whose ACLs were restored last. Topics that later restores have left out name earlier ones.
  [[nodiscard]] std::set<std::string> acl_backups() const;

  /// The older ones among `ids`. Each is read once; missing and damaged ones are passed over.
  [[nodiscard]] result<std::vector<const catalog*>> get(archive& store, std::set<std::string> ids);
  /// Those that the topic's history names.
  [[nodiscard]] result<std::vector<const catalog*>> get_restored(archive& store, const std::string& topic);
  /// Those, and the newest few of the same cluster. Equal values in these don't prove that they were restored.
  [[nodiscard]] result<std::vector<const catalog*>> get_likely(archive& store, const std::string& topic);
  /// The backups that a history names, and that `get` has passed over.
  [[nodiscard]] std::vector<std::string> list_unreadable() const;

 private:
  /// Null if it is missing or damaged.
  result<const catalog*> read(archive& store, const std::string& id);
  result<void> list_recent(archive& store);
  [[nodiscard]] std::set<std::string> restored_ids(const std::string& topic) const;

  const catalog& of_;
  std::optional<std::pair<std::string, std::string>> renaming_;
  std::map<std::string, restore_history> histories_;
  /// Guards the members below.
  mutable std::mutex mutex_;
  std::map<std::string, std::optional<catalog>> read_;
  std::optional<std::set<std::string>> recent_;
  std::set<std::string> unreadable_;
};

}  // namespace moldau::backup
