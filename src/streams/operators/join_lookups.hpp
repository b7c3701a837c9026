#pragma once

#include "moldau/streams/table_joins.hpp"
#include "streams/topology/topology_parts.hpp"

/// Joins count their lookups, so that the application can warn of keys that never match.
namespace moldau::streams {

/// `counts` is null where nothing reports them, as in the topology driver.
inline void count_lookup(join_counts* counts, bool is_found) {
  if (counts == nullptr) return;
  ++counts->lookups;
  if (!is_found) ++counts->misses;
}

/// Whether a node that counts lookups is one side of a join of two streams or two tables. Both sides have the same
/// child. A match counts only on the side that comes second.
[[nodiscard]] inline bool is_side_of_join(const node_spec& node) {
  return node.joined_table.empty() && !node.stores.empty() && !node.children.empty();
}

}  // namespace moldau::streams
