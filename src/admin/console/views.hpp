#pragma once

#include <string>

#include "admin/console/graph.hpp"
#include "admin/console/json.hpp"
#include "admin/console/sample.hpp"
#include "admin/console/trends.hpp"

/// Samples as the API's JSON: see docs/internals/console.md. Errors: `not_found`.
namespace moldau::console {

[[nodiscard]] json graph_view(const graph& pipeline);
[[nodiscard]] json nodes_view(const cluster_sample& cluster);
[[nodiscard]] json topics_view(const cluster_sample& cluster);
[[nodiscard]] result<json> topic_view(const cluster_sample& cluster, const std::string& name);
[[nodiscard]] json groups_view(const cluster_sample& cluster, const connect_samples& connect);
[[nodiscard]] result<json> group_view(const cluster_sample& cluster, const connect_samples& connect,
                                      const lag_history& history, const std::string& name);
/// Completes a result of `connect_cluster::describe` with the topics of its group and its number of dead letters.
void add_cluster_facts(json& connector, const cluster_sample& cluster);
[[nodiscard]] json connectors_view(const connect_samples& connect);
[[nodiscard]] json settings_view(std::vector<client::config_entry> entries);

/// The span of a topic's offsets.
[[nodiscard]] count records_in(const topic_sample& topic);

}  // namespace moldau::console
