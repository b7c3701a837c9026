#pragma once

#include <algorithm>
#include <cstddef>

namespace moldau::copy {

/// The replicas that a topic's copy should have. A topic with a replica on every broker of its source was limited by
/// that cluster's size, so its copy gets up to three, as a new topic would. Any other number was somebody's choice.
/// The result is never below `replicas`, so it may exceed `destination_brokers`.
[[nodiscard]] constexpr std::size_t replicas_of_copy(std::size_t replicas, std::size_t source_brokers,
                                                     std::size_t destination_brokers) {
  constexpr std::size_t default_replicas_max = 3;
  if (replicas < source_brokers) return replicas;
  return std::max(replicas, std::min(destination_brokers, default_replicas_max));
}

}  // namespace moldau::copy
