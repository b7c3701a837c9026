#pragma once

#include <cstdint>

#include "server/coord/streams/streams_api.hpp"

namespace moldau::coord {

/// The existing partitions that a member's tasks read.
[[nodiscard]] hosted_partitions input_partitions(const streams_state& state, const streams_member& member,
                                                 const metadata::image& image);
/// One entry for each endpoint, with the tasks of all its threads.
[[nodiscard]] endpoint_map endpoints_of(const streams_state& state, const metadata::image& image);

/// As many of the plan's missing topics as one CreateTopics request should take. The rest follow with later heartbeats.
[[nodiscard]] internal_topics next_topics_to_create(const topology_plan& plan);

/// The statuses that follow from the group and its plan.
void add_group_statuses(streams_heartbeat_result& to, streams_group& group, const topology_plan& plan);

}  // namespace moldau::coord
