#include "server/coord/streams/streams_reconcile.hpp"

#include <algorithm>

#include "server/coord/streams/sticky_assignor.hpp"
#include "server/coord/streams/streams_records.hpp"

namespace moldau::coord {
namespace {

bool may_still_run_any(const task_epochs& tasks, const reported_tasks& reported) {
  return std::ranges::any_of(tasks, [&](const auto& one) { return !reported || reported->contains(one.first); });
}

bool is_task_released(const streams_group& group, const streams_task& task, std::string_view process) {
  if (task.role == task_role::active && !group.holders_of(task).empty()) return false;
  // The threads of a process share one state directory for each task.
  for (const task_role role : {task_role::active, task_role::standby, task_role::warmup}) {
    for (const std::string& holder : group.holders_of(task.as(role))) {
      if (group.find(holder)->metadata.process_id == process) return false;
    }
  }
  return true;
}

}  // namespace

std::vector<record> next_streams_target(const streams_group& group, const topology_plan& plan, std::int64_t wall_ms) {
  const streams_state& state = group.state();
  std::vector<assignable_thread> threads;
  threads.reserve(state.members.size());
  for (const auto& [id, member] : state.members) threads.push_back({member.metadata.process_id, &state.target_of(id)});
  std::vector<assignable_subtopology> parts;
  if (!plan.obstacle) {
    for (const auto& [id, part] : state.topology->subtopologies) {
      parts.push_back({.id = id, .tasks = plan.tasks.at(id), .is_stateful = !part.changelogs.empty()});
    }
  }
  const std::vector<task_set> targets = assign_sticky(threads, parts, state.epoch.standbys);
  std::vector<record> out;
  auto target = targets.begin();
  for (const auto& [id, member] : state.members) {
    if (!state.targets.contains(id) || state.target_of(id) != *target) {
      out.push_back(streams_records::of_target(group.id(), id, *target));
    }
    ++target;
  }
  out.push_back(streams_records::of_target_epoch(group.id(), state.epoch.value, wall_ms));
  return out;
}

streams_assignment next_streams_assignment(const streams_group& group, std::string_view member,
                                           const reported_tasks& reported) {
  const streams_member& self = *group.find(member);
  const streams_assignment& current = self.current;
  const std::int32_t target_epoch = group.state().target_epoch;
  if (current.has_reached(target_epoch) || may_still_run_any(current.revoking, reported)) return current;

  const task_set& target = group.state().target_of(member);
  streams_assignment next{.epoch = current.epoch, .previous_epoch = current.previous_epoch};
  for (const auto& held : current.assigned) (target.contains(held.first) ? next.assigned : next.revoking).insert(held);
  if (may_still_run_any(next.revoking, reported)) return next;

  next.revoking.clear();
  if (next.epoch != target_epoch) next.previous_epoch = std::exchange(next.epoch, target_epoch);
  for (const streams_task& task : target) {
    if (next.assigned.contains(task)) continue;
    if (is_task_released(group, task, self.metadata.process_id)) {
      next.assigned.emplace(task, task.role == task_role::active ? target_epoch : 0);
    } else {
      next.is_waiting = true;
    }
  }
  return next;
}

}  // namespace moldau::coord
