#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/backup/older_backups.hpp"
#include "admin/backup/restore_planner.hpp"
#include "admin/backup/workers.hpp"
#include "core/config/topic_origin.hpp"

namespace moldau::backup {

/// Creates the missing topics and partitions. With `validate_only`, it changes nothing, and also checks the settings of
/// the `existing` topics.
[[nodiscard]] result<void> create_topics(const surroundings& with, const restore_planner& planner,
                                         copy::topic_table existing, bool validate_only);

/// Gives the created topics the backup's settings, whatever this cluster's defaults. It removes those that only an
/// earlier restore has brought, and names any others that the backup lacks.
[[nodiscard]] result<void> restore_topic_settings(const surroundings& with, const restore_planner& planner,
                                                  const catalog& backup, const copy::topic_table& existing,
                                                  older_backups& older);

/// Names the settings that the backup's topics inherit with another value than at their source.
[[nodiscard]] result<void> note_other_defaults(const surroundings& with, const catalog& backup);

/// Each topic's `moldau.origin`; empty for a topic that is no copy. Topics that this user may not describe yet are left
/// out.
[[nodiscard]] result<std::map<std::string, std::string>> read_origins(const surroundings& with,
                                                                      const std::vector<std::string>& topics);

}  // namespace moldau::backup
