#include "admin/console/overview.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "admin/console/clients.hpp"
#include "admin/console/views.hpp"

namespace moldau::console {
namespace {

constexpr std::size_t overview_rows_max = 8;
constexpr std::size_t overview_problems_max = 50;

json node_reference(const std::string& id, const graph_node& node) {
  return {{"id", id}, {"kind", node.kind}, {"name", node.name}, {"connect", or_null(node.connect)}};
}

void add_problems(const cluster_sample& cluster, const graph& pipeline, json& to) {
  json problems = json::array();
  std::size_t total = 0;
  const auto add = [&](const std::string& text, json node) {
    if (++total <= overview_problems_max) problems.push_back({{"text", text}, {"node", std::move(node)}});
  };
  for (const std::string& text : cluster.problems) add(text, nullptr);
  for (const auto& [id, node] : cluster.nodes) {
    for (const std::string& text : node.problems)
      add(text.starts_with("broker ") ? text : fmt::format("Node {}: {}", id.value(), text), nullptr);
  }
  // The nodes are sorted by id, so the topics, which one dead broker can affect by the thousand, come last.
  for (const auto& [id, node] : pipeline.nodes) {
    for (const std::string& text : node.problems) add(text, node_reference(id, node));
  }
  to["omitted_problems"] = total - problems.size();
  to["problems"] = std::move(problems);
}

void add_lags(const graph& pipeline, json& to) {
  std::vector<const graph_edge*> behind;
  for (const graph_edge& edge : pipeline.edges) {
    // The service commits no offsets, and its answers tell of its lag.
    if (edge.kind == "reads" && edge.lag != 0 && pipeline.nodes.at(edge.to).kind != "service") behind.push_back(&edge);
  }
  to["lagging"] = behind.size();
  to["unknown_lags"] = std::ranges::count_if(behind, [](const graph_edge* one) { return !one->lag; });
  std::ranges::sort(behind, [](const graph_edge* a, const graph_edge* b) {
    return std::tie(b->lag, a->to, a->from) < std::tie(a->lag, b->to, b->from);
  });
  behind.resize(std::min(behind.size(), overview_rows_max));
  json& rows = to["lags"] = json::array();
  for (const graph_edge* edge : behind) {
    rows.push_back({{"reader", node_reference(edge->to, pipeline.nodes.at(edge->to))},
                    {"topic", pipeline.nodes.at(edge->from).name},
                    {"lag", or_null(edge->lag)},
                    {"rate", or_null(edge->rate)}});
  }
}

void add_busiest_topics(const cluster_sample& cluster, json& to) {
  std::vector<std::tuple<std::optional<double>, count, const std::string*>> topics;
  std::optional<double> total = 0;
  for (const auto& [name, topic] : cluster.topics) {
    if (topic.is_internal) continue;
    const std::optional<double> rate = topic.rate.per_second();
    total = total && rate ? std::optional(*total + *rate) : std::nullopt;
    topics.emplace_back(rate, records_in(topic), &name);
  }
  to["topics"] = topics.size();
  to["rate"] = or_null(total);
  std::ranges::sort(topics, {}, [](const auto& one) {
    const auto& [rate, records, name] = one;
    return std::tuple(-rate.value_or(0), -records.value_or(0), std::string_view(*name));
  });
  topics.resize(std::min(topics.size(), overview_rows_max));
  json& rows = to["busiest"] = json::array();
  for (const auto& [rate, records, name] : topics) {
    rows.push_back({{"id", "topic:" + *name}, {"name", *name}, {"rate", or_null(rate)}, {"records", or_null(records)}});
  }
}

}  // namespace

json overview_view(const cluster_sample& cluster, const graph& pipeline) {
  json out = {
      {"nodes", cluster.nodes.size()},
      {"nodes_up", std::ranges::count_if(cluster.nodes, [](const auto& one) { return one.second.state == "up"; })},
      {"partitions", cluster.partitions},
      {"offline_partitions", cluster.offline_partitions},
      {"under_replicated_partitions", cluster.under_replicated_partitions},
      {"risks", cluster.risks},
      {"user_findings", user_findings_view(cluster)},
      {"graph_nodes", pipeline.nodes.size()}};
  add_problems(cluster, pipeline, out);
  add_lags(pipeline, out);
  add_busiest_topics(cluster, out);
  return out;
}

}  // namespace moldau::console
