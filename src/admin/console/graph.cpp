#include "admin/console/graph.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "admin/console/clients.hpp"
#include "admin/operations/view_class.hpp"
#include "sql/query/copy_client_id.hpp"
#include "sql/query/view_table.hpp"

namespace moldau::console {
namespace {

class graph_builder {
 public:
  explicit graph_builder(const cluster_sample& cluster) : cluster_(cluster) {}

  void add_connector(std::size_t connect, const connector_sample& connector) {
    const std::string id = fmt::format("connector:{}:{}", connect, connector.name);
    const bool is_sink = !connector.group.empty();
    graph_node& node = out_.nodes[id] = {.kind = is_sink ? "sink" : "source",
                                         .name = connector.name,
                                         .state = connector.state,
                                         .problems = connector.problems,
                                         .connect = connect};
    const bool has_failed = !connector.problems.empty();
    if (operations::is_view_class(connector.class_name)) {
      node.kind = "view";
      for (const std::string& topic : connector.topics) add_view_inputs(id, topic, has_failed);
    }
    if (!is_sink) {
      for (const std::string& topic : connector.topics) add_write(id, topic, "writes", has_failed);
      add_dead_letters(id, connector);
      return;
    }
    std::map<std::string, group_input> inputs;
    if (const auto group = cluster_.groups.find(connector.group); group != cluster_.groups.end()) {
      sink_groups_.insert(connector.group);
      inputs = group->second.inputs;
      // Lag is expected of a connector that was paused or stopped.
      if (connector.state == "PAUSED" || connector.state == "STOPPED") {
        for (auto& [topic, input] : inputs) input.is_stalled = false;
      } else {
        node.problems.insert(node.problems.end(), group->second.problems.begin(), group->second.problems.end());
      }
    }
    for (const std::string& topic : connector.topics) inputs.try_emplace(topic);
    for (const auto& [topic, input] : inputs) add_read(topic, id, input, has_failed);
    add_dead_letters(id, connector);
  }

  /// Call after all connectors have been added.
  graph finish(bool has_all_connectors) && {
    if (has_all_connectors) report_deleted_input_views();
    for (const auto& [name, group] : cluster_.groups) {
      const bool has_edges = !group.inputs.empty() || !group.outputs.empty();
      if (has_edges && !sink_groups_.contains(name)) add_group(name, group);
    }
    if (cluster_.traffic != nullptr) add_services(cluster_.traffic->traffic);
    for (const auto& [name, topic] : cluster_.topics) {
      if (out_.nodes.contains("topic:" + name)) continue;
      if (topic.problems.empty() && state_topics_.contains(name)) continue;
      if (!topic.problems.empty() || (!topic.is_internal && topic.rate.per_second().value_or(0) > 0)) {
        add_topic(name);
      } else {
        ++out_.idle_topics;
      }
    }
    // The cluster counts a topic's records, not each writer's.
    for (graph_edge& edge : out_.edges) {
      if (edge.kind != "reads" && writers_[edge.to] > 1) edge.rate.reset();
    }
    return std::move(out_);
  }

 private:
  void add_dead_letters(const std::string& id, const connector_sample& connector) {
    if (connector.dead_letter_topic.empty()) return;
    const bool is_growing = rate_of(connector.dead_letter_topic).value_or(0) > 0;
    add_write(id, connector.dead_letter_topic, "dead_letters", is_growing);
  }

  void add_view_inputs(const std::string& id, const std::string& name, bool has_failed) {
    state_topics_.insert(sql::view_state_topic(name));
    view_nodes_[name] = id;
    const auto view = cluster_.views.find(name);
    if (view == cluster_.views.end()) return;
    if (std::string& state = out_.nodes.at(id).state; state == "RUNNING" && !view->second.is_loaded) state = "LOADING";
    for (const auto& [topic, input] : view->second.inputs) add_read(topic, id, input, has_failed);
  }

  /// A deleted view's topic may stay, so its readers notice nothing.
  void report_deleted_input_views() {
    for (const auto& [name, view] : cluster_.views) {
      const auto node = view_nodes_.find(name);
      if (node == view_nodes_.end()) continue;
      for (const std::string& input : view.input_views) {
        if (view_nodes_.contains(input)) continue;
        out_.nodes.at(node->second)
            .problems.push_back(
                fmt::format("It reads the view '{}', which none of these workers runs any more.", input));
        for (graph_edge& edge : out_.edges)
          edge.has_trouble |= edge.from == "topic:" + input && edge.to == node->second;
      }
    }
  }

  void add_group(const std::string& name, const group_sample& group) {
    const std::string id = "group:" + name;
    out_.nodes[id] = {.kind = group.kind == group_kind::streams ? "streams" : "group",
                      .name = name,
                      .state = group.state,
                      .problems = group.problems};
    for (const auto& [topic, input] : group.inputs) add_read(topic, id, input, false);
    for (const std::string& topic : group.outputs) add_write(id, topic, "writes", false);
  }

  /// All processes of `moldau serve` share one node.
  void add_services(const operations::cluster_traffic& traffic) {
    std::set<std::string> served;
    for (const auto& [who, total] : traffic.clients) {
      if (total.traffic.connections > 0 && who.client_id.starts_with(sql::copy_client_id_prefix))
        served.insert(who.client_id.substr(sql::copy_client_id_prefix.size()));
    }
    for (const std::string& topic : served) {
      if (!cluster_.topics.contains(topic)) continue;
      out_.nodes["service:serve"] = {.kind = "service", .name = "moldau serve", .state = "RUNNING"};
      add_read(topic, "service:serve", {}, false);
    }
  }

  [[nodiscard]] std::optional<double> rate_of(const std::string& topic) const {
    const auto found = cluster_.topics.find(topic);
    return found == cluster_.topics.end() ? std::nullopt : found->second.rate.per_second();
  }

  /// Returns the node's id.
  std::string add_topic(const std::string& name) {
    std::string id = "topic:" + name;
    const auto found = cluster_.topics.find(name);
    const bool exists = found != cluster_.topics.end();
    out_.nodes[id] = {.kind = "topic",
                      .name = name,
                      .state = exists ? "" : "missing",
                      .problems = exists ? found->second.problems : sentences(),
                      .rate = rate_of(name)};
    return id;
  }

  void add_write(const std::string& writer, const std::string& topic, const char* kind, bool has_trouble) {
    out_.edges.push_back(
        {.from = writer, .to = add_topic(topic), .kind = kind, .rate = rate_of(topic), .has_trouble = has_trouble});
    ++writers_[out_.edges.back().to];
  }

  void add_read(const std::string& topic, const std::string& reader, const group_input& input, bool has_failed) {
    out_.edges.push_back({.from = add_topic(topic),
                          .to = reader,
                          .kind = "reads",
                          .rate = input.rate.per_second(),
                          .lag = input.lag,
                          .has_trouble = has_failed || input.is_stalled});
  }

  const cluster_sample& cluster_;
  graph out_;
  std::set<std::string> sink_groups_;
  std::set<std::string> state_topics_;
  /// The node of each view, by the view's name.
  std::map<std::string, std::string> view_nodes_;
  std::map<std::string, std::size_t> writers_;
};

void keep_nodes(graph& whole, const std::set<std::string>& kept, std::size_t wanted) {
  whole.omitted_nodes = wanted - kept.size();
  std::erase_if(whole.nodes, [&](const auto& node) { return !kept.contains(node.first); });
  std::erase_if(whole.edges,
                [&](const graph_edge& edge) { return !kept.contains(edge.from) || !kept.contains(edge.to); });
}

}  // namespace

bool contains_without_case(std::string_view text, std::string_view part) {
  if (part.empty()) return true;
  const auto lowered = [](std::string_view from) {
    std::string out(from);
    for (char *at = out.data(), *end = at + out.size(); at != end; ++at) {
      if (*at >= 'A' && *at <= 'Z') *at = static_cast<char>(*at - 'A' + 'a');
    }
    return out;
  };
  return text.size() >= part.size() && lowered(text).contains(lowered(part));
}

graph build_graph(const cluster_sample& cluster, const connect_samples& connect) {
  graph_builder builder(cluster);
  for (std::size_t i = 0; i < connect.size(); ++i) {
    if (connect[i] == nullptr) continue;
    for (const connector_sample& connector : *connect[i]) builder.add_connector(i, connector);
  }
  return std::move(builder).finish(std::ranges::count(connect, nullptr) == 0);
}

void narrow_graph(graph& whole, std::string_view text, std::size_t limit) {
  std::map<std::string, std::vector<std::string>> neighbours;
  for (const graph_edge& edge : whole.edges) {
    neighbours[edge.from].push_back(edge.to);
    neighbours[edge.to].push_back(edge.from);
  }
  std::vector<std::string> matches;
  std::vector<std::string> healthy;
  for (const auto& [id, node] : whole.nodes) {
    if (contains_without_case(node.name, text)) (node.problems.empty() ? healthy : matches).push_back(id);
  }
  std::set<std::string> wanted;
  std::set<std::string> kept;
  const auto keep = [&](const std::string& id) {
    wanted.insert(id);
    if (kept.size() < limit) kept.insert(id);
  };
  std::ranges::for_each(matches, keep);
  matches.insert(matches.end(), healthy.begin(), healthy.end());
  for (const std::string& id : matches) {
    keep(id);
    std::ranges::for_each(neighbours[id], keep);
  }
  keep_nodes(whole, kept, wanted.size());
}

void focus_graph(graph& whole, const cluster_sample& cluster, const std::string& id, std::size_t limit) {
  constexpr std::string_view topic_prefix = "topic:";
  const auto topic =
      id.starts_with(topic_prefix) ? cluster.topics.find(id.substr(topic_prefix.size())) : cluster.topics.end();
  if (topic != cluster.topics.end()) {
    whole.nodes.try_emplace(id,
                            graph_node{.kind = "topic", .name = topic->first, .rate = topic->second.rate.per_second()});
  }
  std::vector<graph_edge> ranked = whole.edges;
  std::ranges::sort(ranked, [](const graph_edge& a, const graph_edge& b) {
    return std::tie(b.has_trouble, b.lag, a.from, a.to) < std::tie(a.has_trouble, a.lag, b.from, b.to);
  });
  // A node, and whether the walk goes downstream from it.
  using step = std::pair<std::string, bool>;
  std::map<step, std::vector<std::string>> next;
  for (const graph_edge& edge : ranked) {
    next[{edge.from, true}].push_back(edge.to);
    next[{edge.to, false}].push_back(edge.from);
  }
  std::vector<step> queue;
  if (whole.nodes.contains(id)) queue = {{id, true}, {id, false}};
  std::set<step> seen(queue.begin(), queue.end());
  std::set<std::string> wanted;
  std::set<std::string> kept;
  for (std::size_t i = 0; i < queue.size(); ++i) {
    const step at = queue[i];
    wanted.insert(at.first);
    if (kept.size() < limit) kept.insert(at.first);
    for (const std::string& neighbour : next[at]) {
      if (seen.emplace(neighbour, at.second).second) queue.emplace_back(neighbour, at.second);
    }
  }
  keep_nodes(whole, kept, wanted.size());
}

}  // namespace moldau::console
