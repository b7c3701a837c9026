#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "server/coord/consumer_assignors.hpp"

namespace moldau::coord {

enum class load_rule : std::uint8_t {
  /// Each member keeps its number of partitions.
  keep,
  /// Members with equal subscriptions may exchange their numbers, which must differ by one at most.
  exchange,
};

/// Rearranges a balanced assignment so that as many partitions as possible have a replica in their member's rack. Among
/// such assignments it chooses one that keeps the most of the members' `previous` partitions.
///
/// `assigned` has an entry for each member. A partition may have several members, and keeps their number. Nothing
/// changes if no member has a rack, or if each partition is local to all members or to none.
void prefer_local_replicas(std::span<const assignable_member> members, const rack_lookup& racks_of, load_rule rule,
                           std::vector<partition_set>& assigned);

}  // namespace moldau::coord
