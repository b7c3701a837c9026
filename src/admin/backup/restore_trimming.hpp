#pragma once

#include <map>
#include <string>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// Deletes the records below `starts`, which are all in this topic, whose policy is only `compact`. Brokers refuse that
/// for such a topic, so it has the policy `compact,delete` and no retention meanwhile. After an interruption,
/// `restore_topic_settings` puts those settings back.
[[nodiscard]] result<void> trim_compacted_topic(const surroundings& with, const std::string& topic,
                                                const std::map<topic_partition, offset>& starts);

}  // namespace moldau::backup
