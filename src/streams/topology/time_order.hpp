#pragma once

#include <string>

#include "moldau/streams/steps.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// Decides how each step that depends on order gets its records in the order of their time. It sets every node's
/// `order`, and adds the stores for waiting records and for replaced rows.
///
/// - A record of the users' topics waits in its partition for the step's other inputs, and for the tables of its joins.
/// - A repartition topic mixes the times of its writers, so its records are sorted in a store.
/// - If the task itself mixes the times, or if waiting at a source would be a deadlock, the step has such a store.
///
/// Call it after adding a join with a table, `load_first` or watermarks, which may come in any order.
void plan_time_order(topology& of);

/// The store in which the records of an internal topic, or of a step, are sorted.
[[nodiscard]] inline std::string waiting_store_of(const std::string& name) {
  return name + "-waiting-records";
}

/// Removes all that `plan_time_order` has added.
void remove_order_plan(topology_parts& parts);

/// Marks the node that has been added behind `from` as a step that depends on order, and plans again.
void add_ordered_step(const flow_position& from, const std::string& node);

/// Says whether the results of a stream's aggregate, which `node` forwards, depend on order, and plans again.
void set_aggregate_order(topology& in, const std::string& node, bool depends_on_order);
/// False for a count, which alone can take a record back, and gives the same numbers in any order.
[[nodiscard]] inline bool may_depend_on_order(const aggregation& how) {
  return !how.subtract;
}

}  // namespace moldau::streams
