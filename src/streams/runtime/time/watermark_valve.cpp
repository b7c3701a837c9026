#include "streams/runtime/time/watermark_valve.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// The brokers are asked for the end of an idle partition every second.
constexpr std::chrono::seconds outage_min{5};
/// So an answer that is older than this is overdue.
constexpr std::chrono::seconds answer_age_max{2};
/// librdkafka waits up to 10 s between two attempts to connect.
constexpr std::chrono::seconds producers_recovery_time{15};
/// A task that starts during a replay gets more old records within this time.
constexpr std::chrono::seconds replay_detection_time{1};
/// An older record is no live traffic, even if its own input has no live limit yet.
constexpr std::int64_t live_age_max_ms = 2'000;
/// A delayed record suspends the rule for live traffic until its producer's next batch is overdue: that batch would be
/// delayed too, and the rule would make it late.
constexpr std::int64_t batch_interval_min_ms = 1'000;
constexpr std::int64_t ages_until_next_batch = 3;

bool have_writers_ended_snapshots(const input_progress& input) {
  return std::ranges::all_of(input.writers, [](const auto& each) { return each.second.has_snapshot_ended; });
}

}  // namespace

input_progress& watermark_valve::add_input(const std::vector<task_id>& writers) {
  input_progress& input = inputs_.emplace_back(input_progress{.has_news = true});
  for (const task_id each : writers) input.writers.try_emplace(each);
  return input;
}

void watermark_valve::start(start_kind kind, rt::time_point now) {
  const rt::time_point recovered_at = now + producers_recovery_time;
  not_live_until_ = now + replay_detection_time;
  if (kind == start_kind::after_failure) timers_paused_until_ = not_live_until_ = recovered_at;
  for (input_progress& input : inputs_) {
    input.answered_at = now;
    // The process may have been down together with the brokers.
    if (kind != start_kind::first || !rules_.follows_live_traffic) input.wall_clock_paused_until = recovered_at;
    for (auto& [id, writer] : input.writers) writer.heard_at = now;
  }
}

bool watermark_valve::wake_up(input_progress& input, rt::time_point now) {
  input.is_idle = false;
  if (is_waking_up(now)) return false;
  waking_until_ = now + rules_.idle;
  return true;
}

bool watermark_valve::note_surprise(input_progress& input, std::int64_t time_ms, rt::time_point now) {
  bool has_changed = input.is_idle && wake_up(input, now);
  if (time_ms < 0 || time_ms >= input.expected_from_ms) return has_changed;
  has_changed |= is_live(now);
  const std::int64_t idle_ms = std::chrono::ceil<std::chrono::milliseconds>(rules_.idle).count();
  const std::int64_t age_ms = std::min(add_saturated(input.expected_from_ms - time_ms, live_delay_max_ms), idle_ms);
  const std::int64_t wait_ms = std::min(batch_interval_min_ms + (ages_until_next_batch * age_ms), idle_ms);
  not_live_until_ = std::max(not_live_until_, now + std::chrono::milliseconds(wait_ms));
  // The other writers may have got such records too, and must confirm their limits anew.
  for (auto& [id, writer] : input.writers) writer.last.live_limit_ms = -1;
  // Until the next update, only a still older record matters.
  input.expected_from_ms = time_ms;
  return has_changed;
}

void watermark_valve::note_watermark(input_progress& input, const watermark_message& message, offset at,
                                     std::int64_t read_ms, rt::time_point now) {
  MOLDAU_ASSERT(!input.writers.empty());
  input_progress::writer& writer = input.writers[message.writer];
  writer.timer_clock_ms = message.timer_clock_ms;
  // An earlier watermark may be of the writer's last run, whose snapshot lacked the records since.
  writer.has_snapshot_ended |= at >= input.initial_end && message.has_snapshot_ended;
  watermark next = message.mark;
  if (next.is_idle) {
    next.limit_ms = std::max(next.limit_ms, read_ms);
  } else if (next.reached_ms > writer.last.reached_ms) {
    input.active_ms = std::max(input.active_ms, next.reached_ms);
    input.has_news = true;
    if (input.is_idle) wake_up(input, now);
  }
  writer.last = next;
  writer.heard_at = now;
}

bool watermark_valve::is_quiet(const input_progress& input, rt::time_point now) const {
  return input.writers.empty() && !input.has_news && now - input.active_at >= rules_.idle;
}

/// While the brokers didn't answer, the producers have kept their records too. They need some time to send them.
void watermark_valve::note_answer(input_progress& input, bool is_answered, rt::time_point now) {
  const bool has_missed_answer = std::exchange(input.has_missed_answer, !is_answered);
  if (!is_answered) return;
  const rt::duration silence = now - std::exchange(input.answered_at, now);
  const rt::time_point recovered_at = now + producers_recovery_time;
  if (silence > outage_min) input.wall_clock_paused_until = recovered_at;
  if (silence > outage_min || has_missed_answer) not_live_until_ = recovered_at;
  // The thread itself stands still in an outage if it has something to commit.
  if (silence > (has_missed_answer ? outage_min : producers_recovery_time)) timers_paused_until_ = recovered_at;
}

void watermark_valve::note_end(input_progress& input, const std::optional<partition_end>& answer, std::int64_t asked_ms,
                               rt::time_point now) {
  MOLDAU_ASSERT(input.writers.empty());
  MOLDAU_ASSERT(!answer || !answer->is_drained || !answer->has_lag);
  note_answer(input, answer.has_value(), now);
  if (answer && rules_.has_timer_clocks && now >= timers_paused_until_)
    input.read_clock.add(asked_ms, answer->end.value() - 1);
  if (answer && answer->is_drained) {
    input.drained_until_ms = std::max(input.drained_until_ms, asked_ms - live_delay_max_ms);
    if (is_live(now)) follow_wall_clock(input, asked_ms, live_delay_max_ms, now);
    if (!is_quiet(input, now)) return;
    input.is_idle = true;
    follow_wall_clock(input, asked_ms, 0, now);
  } else if (input.is_idle && (!answer || answer->has_lag)) {
    input.active_at = now - rules_.idle;
    wake_up(input, now);
  }
}

void watermark_valve::follow_wall_clock(input_progress& input, std::int64_t wall_ms, std::int64_t delay_min_ms,
                                        rt::time_point now) const {
  if (!rules_.wall_clock_delay_ms || now < input.wall_clock_paused_until) return;
  const std::int64_t delay_ms = std::max(*rules_.wall_clock_delay_ms, delay_min_ms);
  input.wall_clock_ms = std::max(input.wall_clock_ms, add_saturated(wall_ms, -delay_ms));
}

std::int64_t watermark_valve::read_clock_ms(input_progress& input, offset next, bool is_at_end, instant at) const {
  if (!input.writers.empty()) {
    std::int64_t lowest_ms = INT64_MAX;
    for (const auto& [id, writer] : input.writers) lowest_ms = std::min(lowest_ms, writer.timer_clock_ms);
    return lowest_ms;
  }
  timer_clock& clock = input.read_clock;
  clock.pass(next.value());
  // Between two answers, a fetch is waiting for new records, so short intervals keep their pace.
  const bool is_current = is_at_end && !clock.is_waiting() && at.now - input.answered_at < answer_age_max &&
                          input.answered_at >= timers_paused_until_;
  return is_current && clock.time_ms() >= 0 ? at.wall_ms : clock.time_ms();
}

watermark watermark_valve::watermark_of_partition(const input_progress& input, rt::time_point now) const {
  watermark out{.reached_ms = std::max(input.time_ms, input.wall_clock_ms)};
  if (!input.is_idle || is_waking_up(now)) out.hold_at(out.reached_ms);
  out.live_limit_ms = std::max(out.reached_ms, input.drained_until_ms);
  return out;
}

watermark watermark_valve::combine_writers(input_progress& input, rt::time_point now) const {
  watermark all;
  std::int64_t slowest_ms = watermark::unlimited_ms;
  for (const auto& [id, writer] : input.writers) {
    all.add_input(writer.last);
    slowest_ms = std::min(slowest_ms, writer.last.is_idle ? writer.last.reached_ms : writer.last.limit_ms);
  }
  // A writer that hasn't confirmed its idleness since the others' last records may have died.
  all.is_idle &= all.limit_ms >= std::max(input.active_ms, input.time_ms);
  // A writer's first records after a pause precede its watermark.
  all.is_idle &= now - input.active_at >= rules_.idle;
  input.is_idle = all.is_idle;
  if (is_waking_up(now)) all.add_input({.limit_ms = slowest_ms, .is_idle = false});
  return all;
}

void watermark_valve::update(instant at) {
  MOLDAU_ASSERT(at.now >= updated_at_);
  updated_at_ = at.now;
  for (input_progress& input : inputs_) {
    if (std::exchange(input.has_news, false)) input.active_at = at.now;
    const bool is_internal = !input.writers.empty();
    input.mark = is_internal ? combine_writers(input, at.now) : watermark_of_partition(input, at.now);
    if (rules_.follows_live_traffic) {
      // A busy partition's own timestamps may be out of order, which says nothing about the quiet ones.
      input.expected_from_ms =
          is_internal ? std::min(input.mark.live_limit_ms, at.wall_ms - live_delay_max_ms) : input.drained_until_ms;
      if (have_writers_ended_snapshots(input))
        input.expected_from_ms = std::max(input.expected_from_ms, at.wall_ms - live_age_max_ms);
    }
    if (!is_live(at.now)) input.mark.live_limit_ms = -1;
    MOLDAU_ASSERT(is_internal || input.mark.effective_limit_ms() >= input.time_ms);
    MOLDAU_ASSERT(!input.mark.is_idle || input.is_idle);
  }
}

}  // namespace moldau::streams
