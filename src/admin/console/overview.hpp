#pragma once

#include "admin/console/graph.hpp"
#include "admin/console/json.hpp"

namespace moldau::console {

/// The start page: health, the worst lags and the busiest topics. Its size doesn't grow with the cluster's.
[[nodiscard]] json overview_view(const cluster_sample& cluster, const graph& pipeline);

}  // namespace moldau::console
