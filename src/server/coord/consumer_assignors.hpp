#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/coord/consumer_api.hpp"

namespace moldau::coord {

struct assignable_member {
  std::string_view id;
  std::optional<std::string_view> instance_id = {};
  /// Sorted. Each has an entry in the partition counts.
  std::vector<topic_id> topics = {};
  /// Its last target assignment, if it has one.
  const partition_set* previous = nullptr;
  /// Empty if it has none.
  std::string_view rack = {};
};

using partition_counts = std::map<topic_id, std::int32_t>;
/// The racks of a partition's replicas.
using rack_lookup = std::function<std::vector<std::string_view>(const topic_id_partition&)>;

// Both assignors give each partition of a subscribed topic to one of its subscribers. They return one assignment for
// each member, in the order of `members`.

/// Balanced and sticky: no partition could move to a subscriber that has two fewer than its owner, and a partition
/// changes its owner only to get there, or so that more partitions have a replica in their owner's rack.
[[nodiscard]] std::vector<partition_set> assign_uniform(std::span<const assignable_member> members,
                                                        const partition_counts& counts,
                                                        const rack_lookup& racks_of = {});

/// A range of each topic for each subscriber, in Kafka's order: static members by instance id, then the others by
/// member id. Topics with the same subscribers and size are divided alike.
[[nodiscard]] std::vector<partition_set> assign_ranges(std::span<const assignable_member> members,
                                                       const partition_counts& counts);

}  // namespace moldau::coord
