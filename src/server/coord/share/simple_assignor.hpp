#pragma once

#include "server/coord/consumer_assignors.hpp"
#include "server/coord/share/share_group.hpp"

namespace moldau::coord {

/// The assignor `simple`. Each of `topics`' partitions goes to ⌈subscribers ÷ partitions⌉ members, and each subscriber
/// of a topic gets at least one of its partitions. Within that balance, members get partitions with a replica in
/// their rack, and then keep their present targets.
[[nodiscard]] share_targets assign_simple(const share_group& group, const stored_partitions::topics& topics,
                                          const rack_lookup& racks_of = {});

}  // namespace moldau::coord
