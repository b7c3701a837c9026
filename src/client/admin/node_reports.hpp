#pragma once

#include "core/wire/node_report.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {

/// Asks that broker once, for the tool and the console. Errors: `unsupported_version` if the response has no report,
/// as from Apache Kafka, or for a user without Describe on the cluster.
[[nodiscard]] async<wire::node_report> report_node(admin& with, broker_id through, wire::node_query query);

}  // namespace moldau::client
