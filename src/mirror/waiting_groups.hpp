#pragma once

#include <map>
#include <string>

#include "mirror/groups.hpp"

namespace moldau::mirror {

/// Partitions that the source can't serve, each with the cause (`partition_copy::find_blocker`).
using blocked_partitions = std::map<topic_partition, std::string>;

/// The groups that are known to use a blocked partition, each with its cause. A group does if it reads the topic, or
/// if the topic or one of its open transactions is named after the group, as in Streams. A group with offsets in an
/// open transaction counts too.
[[nodiscard]] rt::task<std::map<std::string, std::string>> find_waiting_groups(site& source,
                                                                               const group_snapshot& groups,
                                                                               const blocked_partitions& blocked);

}  // namespace moldau::mirror
