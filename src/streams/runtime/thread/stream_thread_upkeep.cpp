#include <fmt/format.h>

#include <chrono>
#include <string>
#include <utility>

#include "streams/operators/join_lookups.hpp"
#include "streams/runtime/thread/stream_thread.hpp"

/// Periodic work of a stream thread. None of it waits for the brokers.
namespace moldau::streams {
namespace {

constexpr std::chrono::seconds upkeep_interval{1};
/// A task or thread that is stuck for so long is reported, and again at this interval.
constexpr std::chrono::seconds stuck_interval{60};

/// The partition that a task waits for; null if it has nothing to wait for.
const topic_partition* awaited_partition(const task_slot& slot) {
  if (slot.state() == task_state::restoring) {
    for (const auto& [name, store] : slot.task().logged_stores()) {
      if (!store.is_restored()) return &store.changelog;
    }
  } else if (slot.state() == task_state::running) {
    for (const auto& [partition, queue] : slot.task().queues()) {
      if (queue.buffered() == 0 && !queue.is_at_end()) return &partition;
    }
  }
  return nullptr;
}

void warn_of_unmatched_sides(const thread_services& with, const std::map<std::string, join_counts>& joins) {
  // While a backlog is read, the partners of the first records may be yet to come.
  const std::uint64_t misses_min = with.counts.processed_per_second == 0 ? 20 : 1'000;
  std::map<std::string, std::uint64_t> first_sides;
  for (const auto& [node, counts] : joins) {
    const node_spec& side = with.plan.parts().at(node);
    if (!is_side_of_join(side) || counts.misses < counts.lookups || counts.misses < misses_min) continue;
    const auto [other, is_first] = first_sides.try_emplace(side.children.front(), counts.misses);
    if (is_first || !with.held->placements().is_new_warning("misses of " + other->first)) continue;
    with.warn(
        "{} found no partner for any of {} records of one side and {} of the other. If that is unexpected, compare "
        "the keys of both sides: one producer may write them as JSON, with quotes, or as binary numbers",
        node, counts.misses, other->second);
  }
}

void warn_of_join_misses(const thread_services& with) {
  constexpr std::uint64_t many_misses = 20;
  constexpr std::uint64_t left_misses_min = 3;
  const std::map<std::string, join_counts> joins = with.board.joins();
  warn_of_unmatched_sides(with, joins);
  for (const auto& [node, counts] : joins) {
    if (is_side_of_join(with.plan.parts().at(node))) continue;
    // A left join expects misses, and one match shows that the keys of its sides agree.
    const bool is_left = with.plan.parts().at(node).wants_null_keys;
    const bool has_no_match = counts.misses == counts.lookups && counts.misses >= (is_left ? left_misses_min : 1);
    const bool has_many = counts.misses >= many_misses;
    // A few records count only once no more of them come.
    const bool is_idle = with.counts.processed_per_second == 0;
    if (has_many ? !has_no_match && (is_left || counts.misses * 2 < counts.lookups) : !has_no_match || !is_idle)
      continue;
    if (!with.held->placements().is_new_warning((has_many ? "misses of " : "first misses of ") + node)) continue;
    with.warn(
        "{} found no row in its table for {} of {} records. If that is unexpected, compare the keys of "
        "both sides. A record also misses rows with later timestamps, unless the table is loaded first",
        node, counts.misses, counts.lookups);
  }
}

void warn_of_expired_results(const thread_services& with, task& of) {
  for (const auto& [topic, time_ms] : of.take_written_times_ms()) {
    const auto retention = with.plan.output_retentions_ms.find(topic);
    if (time_ms < 0 || retention == with.plan.output_retentions_ms.end()) continue;
    const std::int64_t age_ms = with.home.wall_ms() - time_ms;
    // As seconds, these are the years 2001 to 2286.
    const bool is_in_seconds = time_ms >= 1'000'000'000 && time_ms < 10'000'000'000;
    if (age_ms <= retention->second && !is_in_seconds) continue;
    if (!with.held->placements().is_new_warning("retention of " + topic)) continue;
    if (is_in_seconds) {
      with.warn(
          "the results in {} have timestamps from 1970, such as {}. They look like seconds, but timestamp_of and the "
          "input's producers must give milliseconds",
          topic, time_ms);
      continue;
    }
    with.warn(
        "the results in {0} have timestamps from {1} ms ago, and its retention.ms is {2}, so the brokers may delete "
        "them within minutes: `moldau topic alter {0} -c retention.ms=-1` keeps them",
        topic, age_ms, retention->second);
  }
}

}  // namespace

void stream_thread::do_upkeep() {
  const rt::time_point now = with_.home.now();
  if (now - last_purge_ >= std::chrono::milliseconds(with_.options.purge_interval_ms)) purge_repartition_topics();
  if (now - last_upkeep_ < upkeep_interval) return;
  publish_metrics();
  warn_if_stuck();
  warn_of_results();
  warn_of_other_topology();
  delete_unused_state();
  sender_->refresh_partitions();
  last_upkeep_ = now;
}

void stream_thread::warn_of_results() {
  warn_of_join_misses(with_);
  const bool has_watermarks = with_.plan.parts().watermark_idle_ms.has_value();
  for (const std::string& warning :
       with_.late.take_warnings(with_.home.now(), has_watermarks, stopping_.stop_requested()))
    with_.warn("{}", warning);
  for (const task_slot* slot : tasks_.in_state(task_state::running))
    warn_of_expired_results(with_, slot->task().core());
}

void stream_thread::publish_metrics() {
  const std::uint64_t processed = with_.counts.records.processed;
  with_.counts.processed_per_second = static_cast<double>(processed - std::exchange(processed_at_upkeep_, processed)) /
                                      std::chrono::duration<double>(with_.home.now() - last_upkeep_).count();
  with_.board.set_counts(with_.number, with_.counts);
  for (const task_slot* slot : tasks_.all()) {
    if (slot->state() != task_state::assigned)
      with_.board.set_metrics(with_.number, slot->id(), slot->task().metrics());
    if (slot->state() == task_state::restoring) with_.held->set_offset_sum(slot->id(), slot->task().offset_sum());
  }
}

void stream_thread::warn_if_stuck() {
  const rt::time_point now = with_.home.now();
  if (session_->is_alive()) {
    last_in_group_ = now;
  } else if (now - last_in_group_ >= stuck_interval) {
    last_in_group_ = now;
    with_.warn("nothing is processed: for {} s the coordinator of group {} hasn't confirmed this member",
               stuck_interval.count(), with_.options.application_id);
  }
  for (task_slot* slot : tasks_.all()) {
    const topic_partition* awaited = awaited_partition(*slot);
    if (awaited != nullptr && now - slot->active_at < stuck_interval) continue;
    slot->active_at = now;
    if (awaited == nullptr) continue;
    with_.warn("task {} has been waiting {} s for records of {}-{}", to_string(slot->id()), stuck_interval.count(),
               awaited->topic, awaited->partition.value());
  }
}

void stream_thread::warn_of_other_topology() {
  if (with_.home.now() < next_topology_warning_) return;
  if (const std::optional<std::string> difference = assignor_->latest().difference) {
    next_topology_warning_ = with_.home.now() + stuck_interval;
    return with_.warn("tasks wait until the group's leader runs this instance's topology: {}", *difference);
  }
  for (const task_slot* slot : tasks_.in_state(task_state::assigned)) {
    const std::optional<std::string> mismatch = opener_->find_mismatch(*slot);
    if (!mismatch) continue;
    next_topology_warning_ = with_.home.now() + stuck_interval;
    return with_.warn("task {} waits: {}", to_string(slot->id()), *mismatch);
  }
}

/// Repartition topics keep their records for ever otherwise.
void stream_thread::purge_repartition_topics() {
  last_purge_ = with_.home.now();
  if (purgeable_.empty()) return;
  admin_->delete_records(std::exchange(purgeable_, {})).then([log = with_.options.client.log](const auto& deleted) {
    if (deleted) return;
    log(client::log_severity::info, "processed records stay in the repartition topics: " + deleted.error().message);
  });
}

void stream_thread::delete_unused_state() {
  const rt::time_point limit = with_.home.now() - std::chrono::milliseconds(with_.options.state_cleanup_delay_ms);
  // Outside of the group, it isn't known whether a task has gone elsewhere or will come back.
  if (with_.number != 0 || !member_since_ || *member_since_ > limit || !session_->is_alive()) return;
  for (const task_id task : with_.held->unused_since(limit)) {
    const result<void> wiped = with_.storage.wipe(task);
    with_.held->remove(task);
    if (wiped) {
      with_.inform("deleted the state of task {}, which has left this instance", to_string(task));
    } else if (wiped.error().code != state_in_use) {
      with_.warn("{}", wiped.error().message);
    }
  }
}

}  // namespace moldau::streams
