#pragma once

#include <optional>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/wire/node_report.hpp"
#include "server/broker/cluster_view.hpp"

namespace moldau::broker {

class shard;
struct request;

/// The report with the parts that this client may see. Nothing if it lacks Describe on the cluster, or if the query is
/// for a controller that gives none. Rebalances need only Describe on their group.
[[nodiscard]] rt::task<std::optional<wire::node_report>> report_node(shard& at, request& what, wire::node_query query);

/// A sentence if the cluster has ACLs that this node ignores; otherwise empty.
[[nodiscard]] std::string_view describe_ignored_acls(const cluster_view& view);

}  // namespace moldau::broker
