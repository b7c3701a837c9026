#pragma once

#include <mutex>
#include <optional>
#include <vector>

#include "backup/archive.hpp"

namespace moldau::backup {

/// The backups before the one that is being restored. The cluster may hold one of them. Thread safe.
class older_backups {
 public:
  explicit older_backups(const catalog& of) : of_(of) {}

  /// The newest few of the same cluster, newest first. They are read on the first call; damaged ones are passed over.
  [[nodiscard]] result<const std::vector<catalog>*> get(archive& store);

 private:
  const catalog& of_;
  std::mutex mutex_;
  std::optional<std::vector<catalog>> read_;
};

}  // namespace moldau::backup
