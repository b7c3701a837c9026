#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/archive.hpp"

namespace moldau::backup {

/// Leaves only the topic `from`, if there is one, under the name `to`. Sinks and groups know nothing of that name.
void rename_only_topic(catalog& in, const std::string& from, const std::string& to);

/// The backups before the one that is being restored. The cluster may hold one of them. Thread safe.
class older_backups {
 public:
  explicit older_backups(const catalog& of) : of_(of) {}

  /// For a restore under another name: the catalogs then have only that topic, as `rename_only_topic` leaves them.
  void rename(std::string from, std::string to) { renaming_.emplace(std::move(from), std::move(to)); }

  /// The newest few of the same cluster, newest first. They are read on the first call; damaged ones are passed over.
  [[nodiscard]] result<const std::vector<catalog>*> get(archive& store);

 private:
  const catalog& of_;
  std::optional<std::pair<std::string, std::string>> renaming_;
  std::mutex mutex_;
  std::optional<std::vector<catalog>> read_;
};

}  // namespace moldau::backup
