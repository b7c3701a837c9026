#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// The `application.server` values of the instances that have a task; empty for an instance without one.
struct task_hosts {
  /// Nothing while the task moves: one instance has to give it up, and the next rebalance assigns it.
  std::optional<std::string> active = {};
  /// Warm-up replicas too.
  std::vector<std::string> standbys = {};
  /// The active task is assigned to this instance.
  bool is_active_here = false;

  friend bool operator==(const task_hosts&, const task_hosts&) = default;
};

/// The whole group's assignment, as the leader sent it to every member.
struct group_layout {
  std::map<task_id, task_hosts> tasks = {};
  /// The number of partitions of each input topic, by its name in the cluster.
  std::map<std::string, std::int32_t> partitions = {};

  friend bool operator==(const group_layout&, const group_layout&) = default;
};

}  // namespace moldau::streams
