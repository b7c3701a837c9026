#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/wire/node_report.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// The recent rebalances by group: of `group`, or else of all that these brokers coordinate and the user may describe.
/// Apache Kafka and a silent broker report none. Blocks for at most a few seconds.
[[nodiscard]] std::map<std::string, wire::rebalance_report> read_rebalances(client::admin& admin,
                                                                            const std::set<broker_id>& coordinators,
                                                                            const std::string& group = {});

/// "has had 2 rebalances in 10 minutes", or "keeps rebalancing" with the count and the latest cause.
[[nodiscard]] std::string summarize_rebalances(const wire::rebalance_report& of);
/// A line for each cause, such as "12 s ago: member a-1 (client a at /10.0.0.7) left".
[[nodiscard]] std::vector<std::string> describe_causes(const wire::rebalance_report& of);

}  // namespace moldau::operations
