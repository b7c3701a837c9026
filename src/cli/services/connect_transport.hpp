#pragma once

#include "cli/context.hpp"
#include "cli/services/connect.hpp"
#include "operations/connectors.hpp"

namespace moldau::cli {

/// `ask_worker` for `operations::connect_cluster`, which masks secrets. It retries while the workers rebalance.
/// Call `in.client_properties()` first, since each request uses a copy of `in`.
[[nodiscard]] operations::worker_transport make_worker_transport(const context& in, connector_arguments worker);

}  // namespace moldau::cli
