#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/coord/streams/streams_tasks.hpp"

namespace moldau::coord {

/// A member of a streams group: one thread of a process.
struct assignable_thread {
  std::string_view process;
  /// Its last target. Never null.
  const task_set* previous = nullptr;
};

struct assignable_subtopology {
  std::string_view id;
  std::int32_t tasks = 0;
  bool is_stateful = false;
};

/// The target of each thread, in their order.
///
/// Each task is active on one thread, and the threads' numbers of active tasks differ by at most one. Within that, a
/// task stays on its thread, or else goes to a process that has its state. A stateful task gets `standbys` standbys, as
/// far as there are other processes: no process has a task twice.
[[nodiscard]] std::vector<task_set> assign_sticky(std::span<const assignable_thread> threads,
                                                  std::span<const assignable_subtopology> subtopologies,
                                                  std::int32_t standbys);

}  // namespace moldau::coord
