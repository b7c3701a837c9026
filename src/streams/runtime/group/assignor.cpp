#include "streams/runtime/group/assignor.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "streams/runtime/group/group_assignment.hpp"
#include "streams/runtime/group/spread.hpp"

namespace moldau::streams {
namespace {

std::shared_ptr<const group_layout> layout_from(const assignment_info& info, uuid this_process,
                                                const std::set<std::int32_t>& unshared) {
  auto out = std::make_shared<group_layout>();
  out->partitions = info.partitions;
  for (const auto& [task, replicas] : info.tasks) {
    if (unshared.contains(task.subtopology)) continue;
    task_hosts& hosts = out->tasks[task];
    if (replicas.active) {
      hosts.active = info.instances[*replicas.active].application_server;
      hosts.is_active_here = info.instances[*replicas.active].process_id == this_process;
    }
    for (const std::size_t index : replicas.copies) hosts.standbys.push_back(info.instances[index].application_server);
  }
  return out;
}

}  // namespace

task_assignor::task_assignor(const application_plan& plan, const application_options& options,
                             std::shared_ptr<held_state> state, rt::world& clock)
    : plan_(plan), options_(options), state_(std::move(state)), clock_(clock), outline_(outline_of(plan)) {
  settings_.application_server = options.application_server;
  settings_.standby_replicas = static_cast<std::int32_t>(
      std::min<std::size_t>(options.standby_replicas, std::numeric_limits<std::int32_t>::max()));
}

std::optional<task_id> task_assignor::task_of(const topic_partition& partition) const {
  const std::optional<task_input> input = plan_.input_of(partition.topic);
  if (!input) return std::nullopt;
  return task_id{static_cast<std::int32_t>(input->subtopology), partition.partition.value()};
}

thread_assignment task_assignor::latest() const {
  const std::lock_guard held(mutex_);
  return latest_;
}

void task_assignor::set_progress(std::map<task_id, copy_progress> progress) {
  const std::lock_guard held(mutex_);
  progress_ = std::move(progress);
}

std::optional<shared_bytes> task_assignor::user_data(const std::set<std::string>&) {
  subscription_info info{
      .process_id = state_->process(), .join_number = ++joins_, .settings = settings_, .outline = outline_};
  for (const auto& [task, state] : state_->tasks()) {
    info.stored[task] = state.offset_sum;
    if (state.is_current) info.current.insert(task);
  }
  const std::lock_guard held(mutex_);
  for (const auto& [task, copy] : latest_.copies) info.copies[task].role = copy.role;
  for (const auto& [task, progress] : progress_) {
    // The thread hasn't promoted this copy yet.
    if (latest_.active.contains(task)) info.copies[task].role = copy_role::incoming;
    if (const auto copy = info.copies.find(task); copy != info.copies.end()) copy->second.progress = progress;
  }
  return encode_subscription_info(info);
}

async<client::group_assignments> task_assignor::assign(client::assignable_topics topics,
                                                       client::group_subscriptions members) {
  result<client::group_assignments> out = assign_group(plan_, options_, topics, members);
  if (!out) return std::unexpected(std::move(out).error());
  return *std::move(out);
}

void task_assignor::take_info(const assignment_info& info, thread_assignment& into) const {
  into.is_balanced = info.is_balanced;
  into.needs_follow_up = info.needs_follow_up;
  // The leader may not have known that this member reads a pattern's latest topics.
  into.is_outdated = info.settings != settings_ || (into.number == 1 && !plan_.patterns.empty());
  into.partitions = info.partitions;
  into.is_outdated |= info.member_outline != outline_;
  into.difference = describe_difference(plan_, info.leader_outline);
  for (const auto& [task, role] : info.copies) {
    // The leader may run another topology.
    if (plan_.has_changelogs(task) && !into.unshared.contains(task.subtopology)) into.copies[task].role = role;
  }
  if (into.copies.empty()) return;
  for (const auto& [topic, count] : info.partitions) {
    const std::optional<task_input> input = plan_.input_of(topic);
    if (!input) continue;
    for (auto& [task, copy] : into.copies) {
      if (std::cmp_not_equal(task.subtopology, input->subtopology) || task.partition >= count) continue;
      copy.inputs.push_back({topic, partition_id(task.partition)});
    }
  }
}

void task_assignor::on_assignment(const client::member_assignment& assigned, const client::group_metadata&) {
  const std::lock_guard held(mutex_);
  thread_assignment next{.number = latest_.number + 1, .received_ms = clock_.wall_ms()};
  for (const topic_partition& partition : assigned.partitions) {
    if (const std::optional<task_id> task = task_of(partition)) {
      next.active.insert(*task);
    } else {
      // The consumer refuses such an assignment, and joins again.
      next.difference = "the leader assigns topic " + partition.topic + ", which this instance doesn't read";
    }
  }
  std::shared_ptr<const group_layout> layout;
  result<assignment_info> info = assignment_info();
  if (assigned.user_data && !assigned.user_data->empty()) info = decode_assignment_info(*assigned.user_data);
  for (std::size_t i = 0; info && i < outline_.size(); ++i) {
    if (!have_in_common(outline_, info->leader_outline, i)) next.unshared.insert(static_cast<std::int32_t>(i));
  }
  if (!info) {
    next.failure = error{info.error().code, "the group's assignment can't be read: " + info.error().message};
  } else if (info->leader_outline.empty()) {
    // A static member gets the assignment that the coordinator has stored for its predecessor, of whatever release.
    next.is_outdated = next.number == 1;
  } else {
    take_info(*info, next);
    layout = layout_from(*info, state_->process(), next.unshared);
  }
  state_->set_layout(std::move(layout));
  latest_ = std::move(next);
}

}  // namespace moldau::streams
