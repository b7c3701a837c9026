#pragma once

#include "admin/backup/older_backups.hpp"
#include "admin/backup/restore_planner.hpp"
#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// Creates the backup's ACLs, and deletes the grants that only an earlier restore has brought. Denials are never
/// deleted, because the cluster's own grants may rely on them. `backup.acls` becomes the ACLs that were restored.
///
/// `topics` are the cluster's, and `before` says which of them are copies.
[[nodiscard]] result<void> restore_acls(const surroundings& with, const restore_planner& planner, catalog& backup,
                                        older_backups& older, copy::topic_table topics, copy::ledger before);

}  // namespace moldau::backup
