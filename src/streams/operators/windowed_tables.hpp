#pragma once

#include <memory>
#include <string>
#include <vector>

#include "moldau/streams/steps.hpp"
#include "streams/topology/topology_parts.hpp"

/// Windowed tables as later steps read and join them.
namespace moldau::streams {

/// The rows of an aggregation in windows. With `emits_on_close`, a window has no row while it is open.
[[nodiscard]] std::shared_ptr<table_rows> make_windowed_rows(const topology_parts& parts, const window_origin& origin,
                                                             serde_ptr value, std::shared_ptr<bool> sends_old_values);

/// A serde of the origin's windowed keys that writes only the record's key, with `inner`.
[[nodiscard]] serde_ptr make_inner_key_writer(const topology_parts& parts, const window_origin& origin,
                                              serde_ptr inner);
[[nodiscard]] bool is_inner_key_writer(const serde_ptr& serde);

/// The nearest aggregations in windows on all paths to a node, within its sub-topology.
[[nodiscard]] std::vector<const window_origin*> windows_above(const topology_parts& parts, const std::string& node);

/// If both sides of a join come from windows: each of the stores in `read` keeps a window until both sides have sent
/// their last update of it.
void keep_joined_windows(topology_parts& parts, const std::string& left_node, const std::string& right_node,
                         const std::vector<std::string>& read);

}  // namespace moldau::streams
