#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/ids.hpp"

namespace moldau::coord {

/// The limits of a streams group's topology. `entries` counts topic names and topic settings, each time they appear.
inline constexpr std::size_t subtopology_id_bytes_max = 255;
inline constexpr std::size_t topology_entries_max = 50'000;
inline constexpr std::int64_t topology_tasks_max = 50'000;

/// Warm-up tasks are never assigned here, but a group from a newer Kafka may have some.
enum class task_role : std::uint8_t { active, standby, warmup };

/// One partition of a subtopology, in one role.
struct streams_task {
  task_role role = task_role::active;
  std::string subtopology;
  partition_id partition;

  [[nodiscard]] streams_task as(task_role other) const { return {other, subtopology, partition}; }
  friend auto operator<=>(const streams_task&, const streams_task&) = default;
};

using task_set = std::set<streams_task>;
/// Each task with the member epoch in which it was assigned.
using task_epochs = std::map<streams_task, std::int32_t>;

[[nodiscard]] inline task_set tasks_in(const task_epochs& held) {
  task_set out;
  for (const auto& [task, epoch] : held) out.insert(out.end(), task);
  return out;
}

/// A message's entries for the tasks of one role. They view `tasks`.
template <typename Entry>
[[nodiscard]] std::vector<Entry> task_entries(const task_set& tasks, task_role role) {
  std::vector<Entry> out;
  for (const streams_task& task : tasks) {
    if (task.role != role) continue;
    if (out.empty() || out.back().subtopology_id != task.subtopology) {
      out.emplace_back().subtopology_id = task.subtopology;
    }
    out.back().partitions.push_back(task.partition);
  }
  return out;
}

/// Sets a message's `active_tasks`, `standby_tasks` and `warmup_tasks`.
template <typename Entry, typename Message>
void put_tasks(Message& to, const task_set& tasks) {
  to.active_tasks = task_entries<Entry>(tasks, task_role::active);
  to.standby_tasks = task_entries<Entry>(tasks, task_role::standby);
  to.warmup_tasks = task_entries<Entry>(tasks, task_role::warmup);
}

/// Whether a message's entries are within the limits of a topology. Check this before `add_tasks`.
template <typename Entry>
[[nodiscard]] bool are_within_task_limits(const std::vector<Entry>& entries) {
  std::int64_t count = 0;
  for (const Entry& entry : entries) {
    count += static_cast<std::int64_t>(entry.partitions.size());
    if (entry.subtopology_id.size() > subtopology_id_bytes_max || count > topology_tasks_max) return false;
  }
  return true;
}

template <typename Entry>
void add_tasks(task_set& to, const std::vector<Entry>& entries, task_role role) {
  for (const Entry& entry : entries) {
    for (const partition_id id : entry.partitions) to.insert({role, std::string(entry.subtopology_id), id});
  }
}

}  // namespace moldau::coord
