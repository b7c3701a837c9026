#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/console/sample.hpp"

/// The pipeline: connectors, views, topics, Streams applications and groups, joined by their flows of records.
namespace moldau::console {

struct graph_node {
  /// "source", "sink", "view", "topic", "streams", "group" or "service".
  std::string kind = {};
  std::string name = {};
  std::string state = {};
  sentences problems = {};
  /// A connector's Connect cluster.
  std::optional<std::size_t> connect = {};
  std::optional<double> rate = {};
};

struct graph_edge {
  std::string from = {};
  std::string to = {};
  /// "writes", "reads" or "dead_letters".
  std::string kind = {};
  std::optional<double> rate = {};
  count lag = {};
  bool has_trouble = false;
};

struct graph {
  /// By id.
  std::map<std::string, graph_node> nodes = {};
  std::vector<graph_edge> edges = {};
  std::size_t omitted_nodes = 0;
  /// Topics without edges, traffic or problems, which have no node.
  std::size_t idle_topics = 0;
};

[[nodiscard]] graph build_graph(const cluster_sample& cluster, const connect_samples& connect);

/// Keeps the nodes whose name contains `text`, with their neighbours, and of those at most `limit`: first those with
/// problems, then their neighbours.
void narrow_graph(graph& whole, std::string_view text, std::size_t limit);

/// Keeps the node `id`, the nodes that its records come from and those that they go to: at most `limit`, the nearest
/// first, and among those the flows with trouble or the most lag. A topic without a node gets one.
void focus_graph(graph& whole, const cluster_sample& cluster, const std::string& id, std::size_t limit);

/// Whether `text` contains `part`, ignoring ASCII case.
[[nodiscard]] bool contains_without_case(std::string_view text, std::string_view part);

}  // namespace moldau::console
