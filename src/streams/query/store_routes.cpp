#include "streams/query/store_routes.hpp"

#include <algorithm>
#include <set>

namespace moldau::streams {
namespace {

using partitions_by_topic = std::map<std::string, std::int32_t>;

/// Adds the node and all nodes whose records reach it without a topic in between.
void add_with_ancestors(const topology_parts& parts, const node_spec& node, std::set<const node_spec*>& to) {
  if (!to.insert(&node).second) return;
  for (const std::string& parent : node.parents) add_with_ancestors(parts, parts.at(parent), to);
}

/// The numbers of partitions of the topics that the nodes read.
std::set<std::int32_t> partition_counts_of(const application_plan& plan, const std::set<const node_spec*>& nodes,
                                           const partitions_by_topic& partitions) {
  std::set<std::int32_t> out;
  for (const node_spec* node : nodes) {
    for (const std::string& topic : node->source.topics) {
      const auto found = partitions.find(plan.topic_in_cluster(topic));
      if (found != partitions.end()) out.insert(found->second);
    }
    if (!node->pattern) continue;
    for (const auto& [topic, count] : partitions) {
      if (pattern_source_of(plan.parts(), plan.application_id, topic).value_or(nullptr) == node) out.insert(count);
    }
  }
  return out;
}

struct input_writers {
  bool has_foreign_topic = false;
  bool has_own_producer = false;
};

/// The writers of a sub-topology's topics, leaving out sinks that choose partitions themselves. Those either follow
/// the other topics, as the responses of a foreign-key join do, or they are the only input.
input_writers writers_of(const topology_parts& parts, const subtopology& group) {
  input_writers out;
  for (const std::string& name : group.nodes) {
    const node_spec& source = parts.at(name);
    out.has_foreign_topic |= source.pattern.has_value();
    for (const std::string& topic : source.source.topics) {
      const bool is_custom = std::ranges::any_of(parts.nodes, [&](const auto& each) {
        return each.second.sink.topic == topic && each.second.sink.partition_of != nullptr;
      });
      if (!is_custom) (parts.is_internal(topic) ? out.has_own_producer : out.has_foreign_topic) = true;
    }
  }
  return out;
}

store_route route_of_group(const application_plan& plan, std::size_t number, const group_layout* layout,
                           const client::producer_options& producer) {
  store_route out{.subtopology = static_cast<std::int32_t>(number), .tasks = plan.task_counts[number]};
  if (layout != nullptr) {
    for (const auto& [task, hosts] : layout->tasks) {
      if (task.subtopology == out.subtopology) out.tasks = std::max(out.tasks, task.partition + 1);
    }
  }
  const input_writers writers = writers_of(plan.parts(), plan.groups[number]);
  if (writers.has_foreign_topic) return out;
  out.partitioner = plan.partitioner_of(number, producer.partitioner);
  if (!writers.has_own_producer) {
    out.needs_partitioner = "its input is written by a sink with a partitioner of its own";
  } else if (producer.ignore_keys && producer.partitioner == client::partitioner::java) {
    out.needs_partitioner = "its input is written with partitioner.ignore.keys";
  }
  return out;
}

}  // namespace

store_routes route_stores(const application_plan& plan, const group_layout* layout,
                          const client::producer_options& producer) {
  const topology_parts& parts = plan.parts();
  partitions_by_topic partitions = layout != nullptr ? layout->partitions : partitions_by_topic();
  for (const auto& [topic, input] : plan.inputs) partitions.try_emplace(topic, input.partitions);

  store_routes out;
  for (const global_store_spec& each : parts.globals) out[each.store].is_global = true;
  for (std::size_t number = 0; number < plan.groups.size(); ++number) {
    if (plan.groups[number].is_global) continue;
    std::map<std::string, std::set<const node_spec*>> upstream;
    for (const std::string& name : plan.groups[number].nodes) {
      const node_spec& node = parts.at(name);
      for (const std::string& store : node.stores) add_with_ancestors(parts, node, upstream[store]);
    }
    const store_route common = route_of_group(plan, number, layout, producer);
    for (const auto& [store, nodes] : upstream) {
      const auto [route, is_new] = out.try_emplace(store, common);
      if (!is_new) continue;
      const std::set<std::int32_t> counts = partition_counts_of(plan, nodes, partitions);
      route->second.key_partitions = counts.empty() ? 0 : *counts.rbegin();
      if (counts.size() > 1) route->second.needs_partitioner = "its input topics have different numbers of partitions";
      const auto has_other_serde = [](const node_spec* node) { return node->partitioned_by != nullptr; };
      if (route->second.key_partitions > 1 && std::ranges::any_of(nodes, has_other_serde)) {
        route->second.needs_partitioner = "its input is partitioned by the key serde of a join's other side";
      }
    }
  }
  return out;
}

}  // namespace moldau::streams
