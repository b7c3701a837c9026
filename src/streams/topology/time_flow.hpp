#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "streams/topology/topology_parts.hpp"

/// How the stream's time passes through a topology.
namespace moldau::streams {

/// How far the timestamps that leave a node may lag behind those that its task has read.
[[nodiscard]] std::int64_t result_delay_before(const topology_parts& parts, const std::string& node);

/// Sets `node_spec::time_peers` of these nodes.
void share_watermark(topology_parts& parts, const std::vector<std::string>& nodes);

/// With watermarks, a stream's record stays in its partition until the tables of its joins have reached its time.
///
/// This concerns only tables behind internal topics, since a task reads other topics in the order of time anyway. It
/// leaves out tables that might never get there: those that depend on the waiting records, or on final results.
struct table_waits {
  /// By the stream's source: the internal topics that it waits for.
  std::map<const node_spec*, std::set<std::string>> topics;
  /// The nodes on which those topics depend.
  std::set<const node_spec*> feeders;
};
[[nodiscard]] table_waits find_table_waits(const topology_parts& parts);

/// The nodes that don't get this source's records, but lie before a join of a stream with a table that does.
[[nodiscard]] std::set<const node_spec*> nodes_overtaken_by(const topology_parts& parts, const node_spec& source);

/// The node, and all nodes of its sub-topology whose records reach it.
[[nodiscard]] std::set<const node_spec*> ancestors_of(const topology_parts& parts, const node_spec& node);

/// Whether records of this node reach windows that close by event time: the topology extracts timestamps, or uses
/// watermarks.
[[nodiscard]] bool feeds_event_time_windows(const topology_parts& parts, const std::string& node);

}  // namespace moldau::streams
