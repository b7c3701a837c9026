#pragma once

#include "admin/backup/restore_planner.hpp"
#include "admin/backup/workers.hpp"

/// The parts of a backup beside topics and offsets: the groups' settings, quotas, the rules for topics, and the names
/// of SCRAM users.
namespace moldau::backup {

/// Fills them in. Parts that the cluster refuses, or never gives out, are named in `into.left_out`.
[[nodiscard]] result<void> save_settings(const surroundings& with, catalog& into);

/// Restores the groups' settings, the rules or the quotas. It tries all groups, and then fails if any setting was
/// refused.
[[nodiscard]] result<void> restore_settings(const surroundings& with, const restore_planner& planner, copy::part which);

}  // namespace moldau::backup
