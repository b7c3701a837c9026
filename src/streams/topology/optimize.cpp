#include <algorithm>
#include <string>

#include "moldau/streams/topology.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// The nodes of one repartition topic.
struct repartition_nodes {
  std::string filter;
  std::string sink;
  std::string source;
};

/// The repartition topics behind a node that need no number of partitions of their own.
std::vector<repartition_nodes> repartitions_after(const topology_parts& parts, const node_spec& node) {
  std::vector<repartition_nodes> out;
  for (const std::string& child : node.children) {
    const node_spec& filter = parts.at(child);
    if (!filter.drops_null_keys) continue;
    const node_spec& sink = parts.at(filter.children.front());
    const auto topic = parts.internal_topics.find(sink.sink.topic);
    if (topic == parts.internal_topics.end() || topic->second.partitions) continue;
    for (const auto& [name, source] : parts.nodes) {
      if (source.source.topics == std::vector{sink.sink.topic}) {
        out.push_back({.filter = child, .sink = sink.name, .source = name});
      }
    }
  }
  return out;
}

bool are_partitioned_alike(const topology_parts& parts, const repartition_nodes& first,
                           const repartition_nodes& second) {
  const serde_ptr& one = parts.at(first.source).partitioning_serde();
  const serde_ptr& other = parts.at(second.source).partitioning_serde();
  return one && other && one->writes_like(*other);
}

/// What read from the second topic reads from the first.
void merge_into(topology_parts& parts, const repartition_nodes& first, const repartition_nodes& second) {
  const std::string topic = parts.at(second.sink).sink.topic;
  const std::vector<std::string> readers = parts.at(second.source).children;
  for (const std::string& reader : readers) {
    std::ranges::replace(parts.at(reader).parents, second.source, first.source);
    parts.at(first.source).children.push_back(reader);
  }
  for (std::vector<std::string>& together : parts.copartitioned) {
    std::ranges::replace(together, second.source, first.source);
  }
  parts.at(first.source).is_explicit_repartition |= parts.at(second.source).is_explicit_repartition;
  remove_node(parts, second.source);
  remove_node(parts, second.sink);
  remove_node(parts, second.filter);
  parts.internal_topics.erase(parts.internal_topics.find(topic));
}

}  // namespace

void topology::optimize() {
  parts_->is_optimized = true;
  const std::vector<std::string> names = parts_->order;
  for (const std::string& name : names) {
    const auto node = parts_->nodes.find(name);
    if (node == parts_->nodes.end()) continue;
    if (!node->second.table_topic.empty() && !parts_->is_internal(node->second.table_topic)) {
      for (const std::string& store : node->second.stores) {
        store_spec& spec = parts_->stores.at(store);
        if (!holds_replaced_rows(spec)) spec.source_topic = node->second.table_topic;
      }
    }
    const std::vector<repartition_nodes> found = repartitions_after(*parts_, node->second);
    for (std::size_t i = 1; i < found.size(); ++i) {
      if (are_partitioned_alike(*parts_, found[0], found[i])) merge_into(*parts_, found[0], found[i]);
    }
  }
  plan_time_order(*this);
}

}  // namespace moldau::streams
