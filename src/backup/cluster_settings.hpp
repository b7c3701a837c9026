#pragma once

#include "backup/workers.hpp"

/// The parts of a backup beside topics and offsets: the groups' settings, quotas, the rules for topics, and the names
/// of SCRAM users.
namespace moldau::backup {

/// Fills them in. Parts that the cluster refuses, or never gives out, are named in `into.left_out`.
[[nodiscard]] result<void> save_settings(const surroundings& with, catalog& into);

/// Tries all groups, and then fails if any setting was refused. With `keeps_present`, a value that is set stays.
[[nodiscard]] result<void> restore_group_settings(const surroundings& with, const catalog& from, bool keeps_present);

/// A quota of a kind that the cluster doesn't enforce is named in a note.
[[nodiscard]] result<void> restore_quotas(const surroundings& with, const catalog& from);

/// Sets them for the whole cluster, unless it has rules of its own. Those are named if they differ.
[[nodiscard]] result<void> restore_topic_rules(const surroundings& with, const catalog& from);

/// Names the cluster's quotas, rules for topics and settings of groups that the backup lacks.
[[nodiscard]] result<void> note_extra_settings(const surroundings& with, const catalog& backup);

}  // namespace moldau::backup
