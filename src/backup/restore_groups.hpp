#pragma once

#include <map>
#include <set>
#include <string>

#include "backup/older_backups.hpp"
#include "backup/workers.hpp"

namespace moldau::backup {

/// The offsets that a restore gives a group, in every partition of its topics. Without a saved offset, or with one
/// below the partition's start, that is the start: a consumer's own reset could choose the end.
[[nodiscard]] std::map<topic_partition, client::committed_offset> plan_offsets(const catalog& backup,
                                                                               const saved_group& group);

/// Fails if a group that needs offsets has members, which would skip the restored records. `unfinished` is as below.
[[nodiscard]] result<void> check_group_members(const surroundings& with, const catalog& backup, older_backups& older,
                                               const std::set<std::string>& unfinished);

/// Sets the offsets of all groups. An offset stays if the group has moved it since an earlier restore, unless it is
/// ahead in a topic of `unfinished`: no restore has given those their offsets yet. Tries all groups, and then fails if
/// any has members. It leaves in `unfinished` only the topics of the groups that it couldn't set.
[[nodiscard]] result<void> restore_offsets(const surroundings& with, const catalog& backup, older_backups& older,
                                           std::set<std::string>& unfinished);

}  // namespace moldau::backup
