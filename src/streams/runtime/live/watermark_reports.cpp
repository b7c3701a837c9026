#include "streams/runtime/live/watermark_reports.hpp"

#include <algorithm>
#include <chrono>

#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

constexpr std::chrono::milliseconds stuck_watermark_interval{60'000};
/// Results count as stuck once they are this late.
constexpr std::chrono::milliseconds overdue_results_time{25'000};

}  // namespace

void watermark_reports::warn_of_waits() {
  warn_if_stuck();
  if (const rt::time_point now = with_.home.now(); now >= next_lag_check_) {
    next_lag_check_ = now + stuck_watermark_interval;
    warn_of_slow_writers();
    warn_of_waiting_timers();
  }
  warn_of_open_results();
}

void watermark_reports::warn_of_waiting_timers() {
  const std::int64_t before_ms = std::exchange(waiting_clock_ms_, task_.clock_of_waiting_timers_ms());
  // A clock that keeps its distance, as behind a grace period, isn't stuck.
  if (before_ms == INT64_MAX || waiting_clock_ms_ >= before_ms + (stuck_watermark_interval.count() * 3 / 4)) return;
  with_.warn(
      "the wall-clock timers of task {} fall behind, because they wait for earlier records. If its input or that of "
      "an earlier task lags, add threads or instances. Otherwise an instance is down, or a transaction is open",
      to_string(task_.id()));
}

void watermark_reports::warn_of_overdue_results() const {
  const auto is_long_idle = [&](const auto& each) {
    return with_.home.now() - each.second.progress->active_at >= overdue_results_time;
  };
  if (std::ranges::none_of(inputs_, is_long_idle)) return;
  const std::int64_t before_ms = with_.home.wall_ms() - overdue_results_time.count();
  const node_spec* const timed = task_.find_node_with_overdue_timer(before_ms);
  if (timed != nullptr && with_.held->placements().is_new_warning("overdue timers of " + timed->name)) {
    with_.warn(
        "the stream-time timers of {} stand still in task {} until that task gets a later record, whatever other "
        "partitions get. To fire them without new input, call close_windows_by_wall_clock",
        name_in_reports(with_.plan.parts(), timed->name), to_string(task_.id()));
  }
  const node_spec* const node = task_.find_node_with_overdue_results(before_ms);
  if (node == nullptr || !with_.held->placements().is_new_warning("overdue results of " + node->name)) return;
  with_.warn(
      "{} holds its last results in task {} until that task gets a later record, whatever other partitions get. To "
      "send such results without new input, call close_windows_by_wall_clock",
      name_in_reports(with_.plan.parts(), node->name), to_string(task_.id()));
}

void watermark_reports::warn_of_open_results() {
  if (with_.plan.parts().wall_clock_delay_ms) return;
  warn_of_overdue_results();
  if (has_warned_of_open_results_) return;
  const auto is_long_idle = [&](const auto& each) {
    const input_progress& input = *each.second.progress;
    return input.writers.empty() && input.is_idle && with_.home.now() - input.active_at >= stuck_watermark_interval;
  };
  if (std::ranges::none_of(inputs_, is_long_idle)) return;
  const node_spec* const waiting = task_.find_node_behind_idle_results();
  if (waiting == nullptr) return;
  has_warned_of_open_results_ = true;
  with_.warn(
      "task {} has no input that closes its last windows, and the windows from {} on wait for their results: "
      "close_windows_by_wall_clock ends such waits",
      to_string(task_.id()), waiting->name);
}

/// A writer that works through a backlog comes closer to the others, and isn't reported.
void watermark_reports::warn_of_slow_writers() {
  const std::int64_t minute_ms = stuck_watermark_interval.count();
  for (const auto& [topic, each] : inputs_) {
    const input_progress& input = *each.progress;
    const bool is_live = input.active_ms >= with_.home.wall_ms() - minute_ms;
    for (const auto& [id, writer] : input.writers) {
      const bool is_active = !writer.last.is_idle && writer.last.limit_ms >= 0;
      std::int64_t& lag_ms = writer_lags_ms_[{topic, id}];
      const std::int64_t before_ms = std::exchange(lag_ms, is_active ? input.active_ms - writer.last.limit_ms : 0);
      if (!is_live || before_ms < minute_ms || lag_ms < before_ms - (minute_ms / 4)) continue;
      const node_spec& source = task::source_of(*each.from);
      if (source.order.waiting_store.empty() && !feeds_event_time_windows(with_.plan.parts(), source.name)) continue;
      if (const std::int64_t ahead_ms = input.active_ms - with_.home.wall_ms(); ahead_ms > lag_ms / 2) {
        with_.warn(
            "some records of {} are {} s ahead of this machine's clock, so task {} holds them until the others reach "
            "their time. Correct their producer's clock, or let timestamp_of limit such times",
            each.from->topic, ahead_ms / 1'000, to_string(task_.id()));
        break;
      }
      with_.warn(
          "the results of task {} wait for task {}, whose timestamps stay {} s behind those of the other writers of "
          "{}. If a producer of its input has a slow clock, correct the time in timestamp_of",
          to_string(task_.id()), to_string(id), lag_ms / 1'000, each.from->topic);
    }
  }
}

void watermark_reports::warn_if_stuck() {
  const rt::time_point now = with_.home.now();
  if (now < next_warning_) return;
  for (const auto& [topic, each] : inputs_) {
    const input_progress& input = *each.progress;
    const rt::duration idle = std::chrono::milliseconds(with_.plan.parts().watermark_idle_ms.value());
    if (input.writers.empty() && !input.is_idle && !input.waiting_since_ms && !input.has_news &&
        now - input.active_at >= idle + stuck_watermark_interval) {
      next_warning_ = now + stuck_watermark_interval;
      return with_.warn(
          "windows wait for task {}, whose input {} has records that it can't read yet, as in an open transaction",
          to_string(task_.id()), each.from->topic);
    }
    if (input.waiting_since_ms && with_.home.wall_ms() - *input.waiting_since_ms >= stuck_watermark_interval.count()) {
      next_warning_ = now + stuck_watermark_interval;
      return with_.warn(
          "the next record of {} has waited {} s in task {}, until that topic's writers, the tables of its joins and "
          "the other inputs of its steps are idle or have reached its time",
          each.from->topic, (with_.home.wall_ms() - *input.waiting_since_ms) / 1'000, to_string(task_.id()));
    }
    for (const auto& [id, writer] : input.writers) {
      if (now - writer.heard_at < stuck_watermark_interval || input.waiting_since_ms) continue;
      next_warning_ = now + stuck_watermark_interval;
      return with_.warn("windows and joins of task {} wait until task {} runs and sends a watermark to {}",
                        to_string(task_.id()), to_string(id), each.from->topic);
    }
  }
}

}  // namespace moldau::streams
