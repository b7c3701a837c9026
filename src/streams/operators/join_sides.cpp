#include "streams/operators/join_sides.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "moldau/streams/table_joins.hpp"
#include "streams/operators/key_agreement.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

void collect_sources(const topology_parts& parts, const std::string& from, std::set<std::string>& into) {
  const auto found = parts.nodes.find(from);
  if (found == parts.nodes.end()) return;
  if (found->second.kind == node_kind::source) into.insert(from);
  for (const std::string& parent : found->second.parents) collect_sources(parts, parent, into);
}

/// The sources whose partitions decide where the node's keys are. The results of a foreign-key join are where its left
/// table's rows are.
void collect_placing_sources(const topology_parts& parts, const std::string& node, std::set<std::string>& into) {
  std::set<std::string> sources;
  collect_sources(parts, node, sources);
  for (const std::string& source : sources) {
    const std::vector<std::string>& topics = parts.at(source).source.topics;
    const auto internal = topics.empty() ? parts.internal_topics.end() : parts.internal_topics.find(topics.front());
    if (internal == parts.internal_topics.end() || internal->second.partitioned_like.empty()) {
      into.insert(source);
    } else {
      collect_placing_sources(parts, internal->second.partitioned_like, into);
    }
  }
}

/// Lets a source read a copy of its topic, which the application has partitioned. All its steps follow that copy, and
/// keep their names and numbers. New nodes read the topic itself.
void repartition_input(topology& in, const std::string& node) {
  topology_parts& parts = in.parts();
  source_spec& source = parts.at(node).source;
  const std::string topic = source.topics.front();
  if (parts.is_internal(topic)) return;
  const std::string copy = topic + "-input-repartition";
  const std::string reader = topic + "-input-source";
  in.add_internal_topic({.name = copy});
  parts.input_copies[topic] = copy;
  in.add_source(reader, std::exchange(source, {.topics = {copy}, .key = source.key, .value = source.value}));
  in.add_sink(copy + "-sink", {.topic = copy, .key = source.key, .value = source.value}, {reader});
  if (!parts.mistakes.empty()) return;
  std::ranges::rotate(std::ranges::find(parts.order, node), parts.order.end() - 2, parts.order.end());
  if (parts.table_topics.contains(topic)) parts.row_table_topics.insert(copy);
  for (auto& [name, each] : parts.nodes) {
    if (each.table_topic == topic) each.table_topic = copy;
  }
  if (parts.topics_loaded_first.erase(topic) > 0) load_first(in, topic);
}

/// The copy of several topics would hide the topic of each record from later steps.
void repartition_inputs(topology& in, const std::set<std::string>& sources) {
  const topology_parts& parts = in.parts();
  const auto reads_one_topic = [&](const std::string& source) { return parts.at(source).source.topics.size() == 1; };
  if (!parts.watermark_idle_ms || !std::ranges::all_of(sources, reads_one_topic)) return;
  for (const std::string& source : sources) repartition_input(in, source);
  plan_time_order(in);
}

}  // namespace

flow_position gather_for_join(const flow_position& from, const std::string& name, const serde_ptr& common) {
  if (!from.key_changed) return from;
  topology& in = *from.in;
  const std::string topic = name + "-repartition";
  if (!in.parts().is_internal(topic)) {
    flow_position gathered = gather_keys(from, name);
    partition_by(gathered, common);
    return gathered;
  }
  // Kafka Streams counts the nodes that it doesn't make.
  for (const char* unused : {"KSTREAM-SINK-", "KSTREAM-FILTER-", "KSTREAM-SOURCE-"}) {
    static_cast<void>(in.next_name(unused));
  }
  flow_position same = from;
  same.key_changed = false;
  for (const auto& [node, spec] : in.parts().nodes) {
    if (std::ranges::find(spec.source.topics, topic) != spec.source.topics.end()) same.node = node;
  }
  return same;
}

void copartition(topology& in, const std::string& left_node, const std::string& right_node) {
  std::set<std::string> sources;
  collect_sources(in.parts(), left_node, sources);
  collect_sources(in.parts(), right_node, sources);
  in.copartition({sources.begin(), sources.end()});
  std::set<std::string> placing;
  for (const std::string& source : sources) collect_placing_sources(in.parts(), source, placing);
  if (placing.size() > 1) repartition_inputs(in, placing);
}

bool gather_merged_keys(topology& in, const std::string& node) {
  const topology_parts& parts = in.parts();
  if (!parts.watermark_idle_ms) return true;
  std::set<std::string> placing;
  collect_placing_sources(parts, node, placing);
  const auto reads_one_topic = [&](const std::string& source) { return parts.at(source).source.topics.size() == 1; };
  if (!std::ranges::all_of(placing, reads_one_topic)) return false;
  if (placing.size() > 1) copartition(in, node, node);
  return true;
}

void partition_for_lookups(topology& in, const std::string& table_node) {
  std::set<std::string> placing;
  collect_placing_sources(in.parts(), table_node, placing);
  repartition_inputs(in, placing);
}

void want_null_keys(topology& in, const std::string& node) {
  const auto found = in.parts().nodes.find(node);
  if (found != in.parts().nodes.end()) found->second.wants_null_keys = true;
}

}  // namespace moldau::streams
