#pragma once

#include "coord/share/share_group.hpp"

namespace moldau::coord {

/// The assignor `simple`. Each of `topics`' partitions goes to ⌈subscribers ÷ partitions⌉ members, and each subscriber
/// of a topic gets at least one of its partitions. Members keep their present targets as far as the balance allows.
[[nodiscard]] share_targets assign_simple(const share_group& group, const stored_partitions::topics& topics);

}  // namespace moldau::coord
