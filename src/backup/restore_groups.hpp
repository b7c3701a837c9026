#pragma once

#include <map>
#include <string>

#include "backup/older_backups.hpp"
#include "backup/workers.hpp"

namespace moldau::backup {

/// The offsets that a restore gives a group, in every partition of its topics. Without a saved offset, or with one
/// below the partition's start, that is the start: a consumer's own reset could choose the end.
[[nodiscard]] std::map<topic_partition, client::committed_offset> plan_offsets(const catalog& backup,
                                                                               const saved_group& group);

/// Sets the offsets of all groups. An offset stays if the group has moved it since an earlier restore. Tries all
/// groups, and then fails if any has members.
[[nodiscard]] result<void> restore_offsets(const surroundings& with, const catalog& backup, older_backups& older);

}  // namespace moldau::backup
