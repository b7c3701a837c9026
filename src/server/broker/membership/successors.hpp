#pragma once

#include <cstddef>

#include "core/rt/task.hpp"

namespace moldau::broker {

class node_services;

/// The leads of a stopping broker that can't move without a loss.
struct unsafe_leads {
  /// The controller could elect a follower that lacks acknowledged records.
  std::size_t lagging = 0;
  /// No follower is known to have all acknowledged records.
  std::size_t only_copies = 0;
};

/// Ends the writes with acks=1 to this broker's replicated partitions, and counts the unsafe leads. With
/// `names_successors`, a lagging one goes to any in-sync follower that has everything. Call it on core 0.
[[nodiscard]] rt::task<unsafe_leads> prepare_successors(node_services& node, bool names_successors);

}  // namespace moldau::broker
