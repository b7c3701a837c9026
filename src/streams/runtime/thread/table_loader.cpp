#include "streams/runtime/thread/table_loader.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "streams/topology/table_loads.hpp"

namespace moldau::streams {
namespace {

constexpr std::chrono::milliseconds load_check_interval{250};
/// Well below a transaction's default timeout, since one may be open.
constexpr std::chrono::seconds load_request_timeout{2};
constexpr std::chrono::seconds load_hurry_time{5};
constexpr std::chrono::seconds load_warning_interval{60};

bool has_stages(const application_plan& plan, const std::string& topic) {
  const auto found = plan.table_loads.find(topic);
  return found != plan.table_loads.end() && !found->second.empty();
}

/// Whether the tasks that read this topic hold it back for any table. Waiting for them could be a deadlock.
bool may_wait_itself(const application_plan& plan, const std::string& stage) {
  return !plan.table_loads.contains(stage) && std::ranges::any_of(plan.inputs, [&](const auto& each) {
    return each.second.subtopology == plan.inputs.at(stage).subtopology && has_stages(plan, each.first);
  });
}

bool is_stage(const application_plan& plan, const std::string& topic) {
  return std::ranges::any_of(plan.table_loads,
                             [&](const auto& each) { return std::ranges::count(each.second, topic) > 0; });
}

bool needs_new_load(const ordered_input* table) {
  return !table->load && std::ranges::any_of(table->load_waits, [](const input_wait* wait) {
    const record_view* const next = wait->from->queue->head();
    return next != nullptr && next->offset >= wait->loaded_until && !is_watermark(*next);
  });
}

/// One load covers all records that are known to exist, so a backlog doesn't wait at every fetch.
void begin_load(const application_plan& plan, ordered_input& table) {
  table.load = {.stages = plan.table_loads.at(table.queue->partition().topic)};
  for (input_wait* wait : table.load_waits)
    wait->loading_until = std::max(wait->loading_until, wait->from->queue->known_end());
}

void end_load(ordered_input& table) {
  table.load.reset();
  for (input_wait* wait : table.load_waits) wait->loaded_until = wait->loading_until;
}

}  // namespace

bool has_table_stages(const application_plan& plan) {
  return std::ranges::any_of(plan.table_loads, [](const auto& each) { return !each.second.empty(); });
}

table_loader::table_loader(thread_services& with, task_set& tasks, client::consumer& member, client::admin& admin)
    : with_(with), tasks_(tasks), member_(member), admin_(admin) {
  const topology_parts& parts = with.plan.parts();
  for (const auto& [name, node] : parts.nodes) {
    for (const std::string& topic : node.source.topics) {
      const auto load = with.plan.table_loads.find(with.plan.topic_in_cluster(topic));
      if (load != with.plan.table_loads.end() && is_joined(parts, nullptr, &node))
        joined_stages_.insert(load->second.begin(), load->second.end());
    }
  }
}

std::vector<ordered_input*> table_loader::find_tables(bool with_stages) const {
  std::vector<ordered_input*> out;
  // After a failure, the thread must not spend all its time on requests.
  if (with_.plan.table_loads.empty() || (has_failed_ && !with_stages)) return out;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (const auto& [partition, queue] : slot->task().queues()) {
      if (queue.order->load_waits.empty()) continue;
      if (with_stages || !has_stages(with_.plan, partition.topic)) out.push_back(queue.order);
    }
  }
  return out;
}

bool table_loader::is_awaited() const {
  return std::ranges::any_of(find_tables(/*with_stages=*/false), needs_new_load);
}

rt::task<void> table_loader::check(std::uint64_t assignment_number, bool is_due) {
  std::vector<ordered_input*> tables = find_tables(is_due);
  bool is_awaited = is_due && std::exchange(assignment_number_, assignment_number) != assignment_number;
  for (ordered_input* table : tables) {
    if (needs_new_load(table)) begin_load(with_.plan, *table);
    if (!table->load) continue;
    is_awaited |= table->load_waits.front()->loaded_until == no_offset;
    std::erase_if(table->load->stages, [&](const std::string& stage) { return may_wait_itself(with_.plan, stage); });
  }
  if (is_due) hurry_commits(is_awaited);
  std::erase_if(tables, [](const ordered_input* table) { return !table->load; });
  if (!is_due && tables.empty()) co_return;
  const result<void> done = co_await advance(tables, is_due);
  has_failed_ = !done;
  warn_if_overdue(tables, done);
  if (is_due || has_failed_) next_check_ = with_.home.now() + load_check_interval;
}

void table_loader::warn_if_overdue(const std::vector<ordered_input*>& tables, const result<void>& outcome) const {
  const rt::time_point now = with_.home.now();
  std::map<std::string, int> overdue;
  for (ordered_input* table : tables) {
    if (!table->load) continue;
    std::optional<rt::time_point>& due = table->load->next_warning;
    if (due && now < *due) continue;
    if (due) ++overdue[table->load->stages.empty() ? table->queue->partition().topic : table->load->stages.front()];
    due = now + load_warning_interval;
  }
  for (const auto& [topic, tasks] : overdue) {
    with_.warn("{} tasks still wait until the table of {} is loaded{}", tasks, topic,
               outcome ? std::string() : ": " + outcome.error().message);
  }
}

void table_loader::hurry_commits(bool is_awaited) {
  const rt::time_point now = with_.home.now();
  if (is_awaited) hurry_until_ = now + load_hurry_time;
  for (const task_slot* slot : tasks_.in_state(task_state::running)) {
    for (const auto& [partition, queue] : slot->task().queues()) {
      if (!is_stage(with_.plan, partition.topic)) continue;
      if (!queue.has_passed_initial_end()) {
        hurry_until_ = now + load_hurry_time;
      } else if ((now < hurry_until_ || joined_stages_.contains(partition.topic)) && queue.position()) {
        slot->task().core().request_commit();
      }
    }
  }
}

rt::task<result<void>> table_loader::advance(std::vector<ordered_input*> tables, bool is_due) {
  std::map<std::string, std::vector<ordered_input*>> by_stage;
  for (ordered_input* table : tables) {
    if (!table->load->stages.empty()) by_stage[table->load->stages.front()].push_back(table);
  }
  for (const auto& entry : by_stage) MOLDAU_CO_TRY(co_await pass_stage(entry.first, entry.second));
  std::map<std::string, std::vector<ordered_input*>> by_topic;
  for (ordered_input* table : tables) {
    if (table->load->stages.empty()) by_topic[table->queue->partition().topic].push_back(table);
  }
  for (const auto& entry : by_topic) MOLDAU_CO_TRY(co_await reach_ends(entry.second, is_due));
  co_return result<void>();
}

rt::task<result<void>> table_loader::reach_ends(std::vector<ordered_input*> tables, bool is_due) {
  std::vector<topic_partition> partitions;
  for (const ordered_input* table : tables) {
    if (!table->load->end || is_due) partitions.push_back(table->queue->partition());
  }
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await find_ends(std::move(partitions)));
  for (ordered_input* table : tables) {
    const topic_partition& partition = table->queue->partition();
    std::optional<offset>& end = table->load->end;
    // A topic that was truncated meanwhile may never reach its former end.
    if (ends.contains(partition)) end = std::min(ends.at(partition), end.value_or(ends.at(partition)));
    if (!end) continue;
    offset position = table->queue->next_fetched();
    if (position < *end) {
      // Unlike the queue, the consumer's position also passes transaction markers.
      MOLDAU_CO_TRY_ASSIGN(position, co_await member_.position(partition).within(load_request_timeout));
    }
    if (position >= *end) end_load(*table);
  }
  co_return result<void>();
}

rt::task<result<void>> table_loader::pass_stage(std::string stage, std::vector<ordered_input*> tables) {
  std::vector<topic_partition> partitions(static_cast<std::size_t>(with_.plan.inputs.at(stage).partitions));
  for (std::int32_t number = 0; topic_partition& each : partitions) each = {stage, partition_id(number++)};
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await find_ends(partitions));
  MOLDAU_CO_TRY_ASSIGN(auto passed, co_await member_.beginning_offsets(partitions).within(load_request_timeout));
  MOLDAU_CO_TRY_ASSIGN(const auto commits, co_await member_.committed(partitions).within(load_request_timeout));
  for (const auto& entry : commits) passed[entry.first] = std::max(passed[entry.first], entry.second.offset);

  for (ordered_input* table : tables) {
    table_load& load = *table->load;
    if (load.stage_ends.empty()) load.stage_ends = ends;
    // A topic that was truncated meanwhile may never reach its former end.
    const auto is_passed = [&](const auto& end) {
      return passed.at(end.first) >= std::min(end.second, ends.at(end.first));
    };
    if (!std::ranges::all_of(load.stage_ends, is_passed)) continue;
    load.stages.erase(load.stages.begin());
    load.stage_ends.clear();
  }
  co_return result<void>();
}

rt::task<result<std::map<topic_partition, offset>>> table_loader::find_ends(std::vector<topic_partition> partitions) {
  std::map<topic_partition, offset> out;
  if (partitions.empty()) co_return out;
  if (!has_stages(with_.plan, partitions.front().topic)) {
    co_return co_await member_.end_offsets(std::move(partitions)).within(load_request_timeout);
  }
  // The consumer's own end lies before the first open transaction, which may hide rows that other tasks have committed.
  std::map<topic_partition, client::offset_spec> latest;
  for (const topic_partition& each : partitions) latest[each] = client::offset_spec::latest();
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await admin_.list_offsets(latest).within(load_request_timeout));
  for (const auto& entry : listed) {
    if (!entry.second) co_return std::unexpected(entry.second.error());
    out[entry.first] = entry.second->offset;
  }
  co_return out;
}

}  // namespace moldau::streams
