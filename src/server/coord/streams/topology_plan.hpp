#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "server/coord/streams/streams_topology.hpp"

namespace moldau::metadata {
class image;
}

namespace moldau::coord {

/// A condition that a heartbeat's response reports without failing.
struct streams_status {
  enum class kind : std::int8_t {
    stale_topology = 0,
    missing_source_topics = 1,
    incorrectly_partitioned_topics = 2,
    missing_internal_topics = 3,
    shutdown_application = 4,
    assignment_delayed = 5,
  };
  kind code;
  std::string detail;
};

using count_by_name = std::map<std::string, std::int32_t, std::less<>>;

/// A topology, matched with the cluster's topics.
struct topology_plan {
  /// Why no task can be assigned; empty if the topology is ready.
  std::optional<streams_status> obstacle = {};
  /// The number of tasks of each subtopology, and of partitions of each topic. Empty while sources are missing or
  /// topics are partitioned incorrectly.
  count_by_name tasks = {};
  count_by_name partitions = {};
  /// Each with its number of partitions.
  internal_topics topics_to_create = {};
};

/// Errors: `streams_invalid_topology` if no input decides a repartition topic's size, or there are too many tasks.
[[nodiscard]] result<topology_plan> plan_topology(const streams_topology& topology, const metadata::image& image);

}  // namespace moldau::coord
