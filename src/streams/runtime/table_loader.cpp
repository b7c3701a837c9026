#include "streams/runtime/table_loader.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

namespace moldau::streams {
namespace {

constexpr std::chrono::milliseconds load_check_interval{250};
/// Well below a transaction's default timeout, since one may be open.
constexpr std::chrono::seconds load_request_timeout{2};
constexpr std::chrono::seconds load_hurry_time{5};
constexpr std::chrono::seconds load_warning_interval{60};

/// Whether the tasks that read this topic load a table too. Waiting for them could be a deadlock.
bool may_wait_itself(const application_plan& plan, const std::string& origin) {
  return std::ranges::any_of(plan.inputs, [&](const auto& each) {
    return each.second.subtopology == plan.inputs.at(origin).subtopology &&
           plan.parts().repartitioned_tables.contains(each.second.topic);
  });
}

}  // namespace

rt::task<void> table_loader::check(std::uint64_t assignment_number) {
  std::map<std::string, std::vector<task_queue*>> loading;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (auto& entry : slot->task().queues()) {
      std::optional<table_load>& load = entry.second.load;
      if (load && (slot->task().queues().size() == 1 || may_wait_itself(with_.plan, load->origin))) load.reset();
      if (load) loading[load->origin].push_back(&entry.second);
    }
  }
  const bool is_new_assignment = std::exchange(assignment_number_, assignment_number) != assignment_number;
  hurry_commits(is_new_assignment || !loading.empty());
  if (is_new_assignment || loading.empty()) next_warning_ = with_.home.now() + load_warning_interval;
  for (const auto& entry : loading) {
    const result<void> done = co_await advance(entry.first, entry.second);
    if (with_.home.now() >= next_warning_) {
      next_warning_ = with_.home.now() + load_warning_interval;
      with_.warn("{} tasks still wait until the table of {} is loaded{}", entry.second.size(), entry.first,
                 done ? std::string() : ": " + done.error().message);
    }
    if (!done) break;
  }
  next_check_ = with_.home.now() + load_check_interval;
}

void table_loader::hurry_commits(bool is_awaited) {
  const rt::time_point now = with_.home.now();
  if (is_awaited) hurry_until_ = now + load_hurry_time;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (const auto& [repartition_topic, origin] : with_.plan.parts().repartitioned_tables) {
      const auto found = slot->task().queues().find({origin, partition_id(slot->id().partition)});
      if (found == slot->task().queues().end()) continue;
      if (!found->second.has_passed_initial_end()) {
        hurry_until_ = now + load_hurry_time;
      } else if (now < hurry_until_ && found->second.position()) {
        slot->task().core().request_commit();
      }
    }
  }
}

rt::task<result<void>> table_loader::advance(std::string origin, std::vector<task_queue*> queues) {
  std::vector<task_queue*> uncommitted = queues;
  std::erase_if(uncommitted, [](const task_queue* queue) { return queue->load->end.has_value(); });
  if (!uncommitted.empty()) MOLDAU_CO_TRY(co_await find_committed(origin, uncommitted));
  for (task_queue* queue : queues) {
    if (!queue->load->end) continue;
    // Unlike the queue, the consumer's position also passes transaction markers.
    MOLDAU_CO_TRY_ASSIGN(const offset position,
                         co_await member_.position(queue->partition()).within(load_request_timeout));
    if (position >= *queue->load->end) queue->load.reset();
  }
  co_return result<void>();
}

rt::task<result<void>> table_loader::find_committed(std::string origin, std::vector<task_queue*> queues) {
  std::vector<topic_partition> partitions(static_cast<std::size_t>(with_.plan.inputs.at(origin).partitions));
  for (std::int32_t number = 0; topic_partition & each : partitions) each = {origin, partition_id(number++)};
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await member_.end_offsets(partitions).within(load_request_timeout));
  MOLDAU_CO_TRY_ASSIGN(auto passed, co_await member_.beginning_offsets(partitions).within(load_request_timeout));
  MOLDAU_CO_TRY_ASSIGN(const auto commits, co_await member_.committed(partitions).within(load_request_timeout));
  for (const auto& entry : commits) passed[entry.first] = std::max(passed[entry.first], entry.second.offset);

  std::map<topic_partition, client::offset_spec> complete;
  for (task_queue* queue : queues) {
    if (queue->load->origin_ends.empty()) queue->load->origin_ends = ends;
    // A topic that was truncated meanwhile may never reach its former end.
    const auto is_passed = [&](const auto& end) {
      return passed.at(end.first) >= std::min(end.second, ends.at(end.first));
    };
    if (std::ranges::all_of(queue->load->origin_ends, is_passed)) {
      complete[queue->partition()] = client::offset_spec::latest();
    }
  }
  if (complete.empty()) co_return result<void>();
  // The consumer's own end lies before the first open transaction, which may hide committed rows.
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await admin_.list_offsets(complete).within(load_request_timeout));
  for (const auto& entry : listed) {
    if (!entry.second) co_return std::unexpected(entry.second.error());
    tasks_.find(entry.first)->task().queues().at(entry.first).load->end = entry.second->offset;
  }
  co_return result<void>();
}

}  // namespace moldau::streams
