#pragma once

#include "admin/cli/context.hpp"
#include "admin/cli/services/connect.hpp"
#include "admin/operations/connectors.hpp"

namespace moldau::cli {

/// `ask_worker` for `operations::connect_cluster`, which masks secrets. It retries while the workers rebalance.
/// Call `in.client_properties()` first, since each request uses a copy of `in`.
[[nodiscard]] operations::worker_transport make_worker_transport(const context& in, connector_arguments worker);

}  // namespace moldau::cli
