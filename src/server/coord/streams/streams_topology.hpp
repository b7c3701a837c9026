#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"
#include "server/coord/consumer_api.hpp"

namespace moldau::wire::coordinator {
struct streams_group_topology_value;
}

namespace moldau::coord {

using text_map = std::map<std::string, std::string, std::less<>>;

/// A repartition topic or a changelog, as the application wants it. A number of 0 leaves the choice to the broker.
struct internal_topic {
  std::int32_t partitions = 0;
  std::int16_t replication_factor = 0;
  text_map configs = {};
  friend bool operator==(const internal_topic&, const internal_topic&) = default;
};
using internal_topics = std::map<std::string, internal_topic, std::less<>>;

/// A part of a topology that has one task for each partition of its inputs.
struct streams_subtopology {
  name_set sources;
  internal_topics repartition_sources;
  name_set repartition_sinks;
  internal_topics changelogs;
  /// Inputs that must have the same number of partitions.
  std::set<name_set> copartition_groups;

  /// The sources and the repartition sources.
  [[nodiscard]] name_set inputs() const;
  friend bool operator==(const streams_subtopology&, const streams_subtopology&) = default;
};

/// The part of a Kafka Streams application's topology that its coordinator knows.
struct streams_topology {
  std::int32_t epoch = 0;
  std::map<std::string, streams_subtopology, std::less<>> subtopologies;

  /// Errors: `streams_invalid_topology`, also above the limits of `streams_tasks.hpp`; `invalid_request` for regular
  /// expressions.
  [[nodiscard]] static result<streams_topology> parse(const wire::coordinator::streams_group_topology_value& value);

  /// All inputs and changelogs.
  [[nodiscard]] name_set required_topics() const;
  friend bool operator==(const streams_topology&, const streams_topology&) = default;
};

}  // namespace moldau::coord
