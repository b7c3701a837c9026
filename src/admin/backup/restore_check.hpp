#pragma once

#include "admin/backup/older_backups.hpp"
#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// A partition that the cluster already has.
struct present_partition {
  topic_partition id;
  offset start{0};
  offset end{0};
};

/// Checks that the partition holds the result of an earlier restore, and that appending the backup's later records
/// makes it equal to the backup. Errors: `topic_already_exists` otherwise.
[[nodiscard]] result<void> check_continuable(const surroundings& with, worker& by, const present_partition& present,
                                             const catalog& backup, older_backups& older);

}  // namespace moldau::backup
