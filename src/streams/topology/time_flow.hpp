#pragma once

#include <cstdint>
#include <string>

#include "streams/topology/topology_parts.hpp"

/// How the stream's time passes through a topology.
namespace moldau::streams {

/// How far the timestamps that leave a node may lag behind those that its task has read.
[[nodiscard]] std::int64_t result_delay_before(const topology_parts& parts, const std::string& node);

/// How far behind the wall clock a sub-topology closes its windows. Final results of earlier sub-topologies must arrive
/// first. The topology must have a `wall_clock_delay_ms`.
[[nodiscard]] std::int64_t wall_clock_lag_ms(const topology_parts& parts, const subtopology& of);

/// Whether records of this node reach windows that close by event time: the topology extracts timestamps, or uses
/// watermarks.
[[nodiscard]] bool feeds_event_time_windows(const topology_parts& parts, const std::string& node);

}  // namespace moldau::streams
