#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/mirror/groups.hpp"

namespace moldau::mirror {

/// Partitions that the source can't serve, each with the cause (`partition_copy::find_blocker`).
using blocked_partitions = std::map<topic_partition, std::string>;

using transaction_list = std::vector<client::described_transaction>;
/// Leaves out those that the source doesn't describe. Brokers before Kafka 3.0 describe none.
[[nodiscard]] rt::task<transaction_list> describe_unfinished_transactions(site& source);

/// The groups that are known to use a blocked partition, each with its cause. A group does if it reads the topic, or
/// if the topic or one of its open transactions is named after the group, as in Streams. A group with offsets in an
/// open transaction counts too.
[[nodiscard]] rt::task<std::map<std::string, std::string>> find_waiting_groups(site& source,
                                                                               const group_snapshot& groups,
                                                                               const blocked_partitions& blocked,
                                                                               const transaction_list& unfinished);

}  // namespace moldau::mirror
