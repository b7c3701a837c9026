#pragma once

#include <map>
#include <set>
#include <string>

#include "admin/backup/workers.hpp"

/// Connect stores its sources' positions in ordinary compacted topics, and so does `group redrive`. A copy that has a
/// position without the records that it stands for makes their writer skip those.
namespace moldau::backup {

/// Tells them by the first records in the partitions' ranges.
[[nodiscard]] result<std::set<std::string>> find_position_topics(const surroundings& with,
                                                                 const std::map<std::string, saved_topic>& topics);

}  // namespace moldau::backup
