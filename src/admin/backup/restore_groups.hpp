#pragma once

#include <map>
#include <set>
#include <string>

#include "admin/backup/older_backups.hpp"
#include "admin/backup/restore_planner.hpp"
#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// The offsets that a restore gives a group, in every partition of its topics. Without a saved offset, or with one
/// below the partition's start, that is the start: a consumer's own reset could choose the end.
[[nodiscard]] std::map<topic_partition, client::committed_offset> plan_offsets(const catalog& backup,
                                                                               const saved_group& group);

/// The offsets that no restore has set yet. A member that joins meanwhile may begin at a partition's end, so a group
/// that is ahead of the backup there is moved back.
struct pending_offsets {
  /// Those of all groups in these topics.
  std::set<std::string> topics;
  /// By group, the partitions in which it had no offset before this restore.
  std::map<std::string, std::set<topic_partition>> missing;

  [[nodiscard]] bool contains(const std::string& group, const topic_partition& at) const;
  [[nodiscard]] std::set<std::string> all_topics() const;
};

/// Fills in `into.missing`.
[[nodiscard]] result<void> find_missing_offsets(const surroundings& with, const catalog& backup, pending_offsets& into);

/// Names the groups that have offsets in the backup's topics which the backup lacks.
[[nodiscard]] result<void> note_extra_offsets(const surroundings& with, const catalog& backup);

/// Fails if a group that needs offsets has members, which would skip the restored records.
[[nodiscard]] result<void> check_group_members(const surroundings& with, const restore_planner& planner,
                                               const catalog& backup, older_backups& older,
                                               const pending_offsets& pending);

/// Sets the offsets of all groups. An offset stays if the group has moved it since an earlier restore, unless it is
/// pending and ahead. Tries all groups, and then fails if any has members. It leaves in `unfinished` only the topics of
/// the groups that it couldn't set.
[[nodiscard]] result<void> restore_offsets(const surroundings& with, const restore_planner& planner,
                                           const catalog& backup, older_backups& older, const pending_offsets& pending,
                                           std::set<std::string>& unfinished);

}  // namespace moldau::backup
