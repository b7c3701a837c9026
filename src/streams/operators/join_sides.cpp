#include "streams/operators/join_sides.hpp"

#include <algorithm>
#include <set>

#include "streams/operators/key_agreement.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

void collect_sources(const topology_parts& parts, const std::string& from, std::set<std::string>& into) {
  const auto found = parts.nodes.find(from);
  if (found == parts.nodes.end()) return;
  if (found->second.kind == node_kind::source) into.insert(from);
  for (const std::string& parent : found->second.parents) collect_sources(parts, parent, into);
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
}

void want_null_keys(topology& in, const std::string& node) {
  const auto found = in.parts().nodes.find(node);
  if (found != in.parts().nodes.end()) found->second.wants_null_keys = true;
}

}  // namespace moldau::streams
