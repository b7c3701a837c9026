#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "streams/runtime/task/task.hpp"
#include "streams/runtime/thread/thread_services.hpp"
#include "streams/runtime/time/timer_clock.hpp"
#include "streams/runtime/time/watermark.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {

/// Whether a record of a repartition topic is a watermark, and so no input of the topology.
[[nodiscard]] bool is_watermark(const record_view& record);

/// The facts from which a partition's watermark follows.
struct input_progress {
  struct writer {
    watermark last = {.limit_ms = -1, .is_idle = false};
    rt::time_point heard_at = {};
    /// How far it was behind the fastest writer at the last check.
    std::int64_t lag_ms = 0;
    /// A watermark since `initial_end` has said so.
    bool has_snapshot_ended = false;
    std::int64_t timer_clock_ms = -1;
  };

  task::input* from = nullptr;
  /// Of an internal topic; empty for the users' topics.
  std::map<task_id, writer> writers = {};
  /// The highest time that a writer has reached while it was active.
  std::int64_t active_ms = -1;
  /// Earlier watermarks were sent before the application's time was set back.
  offset valid_from = offset(0);
  /// The partition's end at the task's start.
  offset initial_end = offset(0);
  /// The task has processed all that the users' topics behind this input held when their tasks started.
  bool has_snapshot_ended = false;
  /// As in `input_order::note_gap`: the time that the last watermark has named, and the one that the task's next
  /// watermarks name. Each is -1 without a gap.
  std::int64_t received_gap_ms = -1;
  std::int64_t unsent_gap_ms = -1;

  /// A record has come since the last update.
  bool has_news = false;
  rt::time_point active_at = {};
  /// For the users' topics, the brokers have confirmed that.
  bool is_idle = false;
  /// Of the users' topics: when the brokers last reported the end, whether a request has failed since, and the timer
  /// clock that follows from those ends.
  rt::time_point answered_at = {};
  bool has_missed_answer = false;
  timer_clock read_clock = {};
  /// The time to which the wall clock has moved it.
  std::int64_t wall_clock_ms = -1;
  /// When the brokers last confirmed its end, and until when the wall clock mustn't move it.
  rt::time_point confirmed_at = {};
  rt::time_point wall_clock_paused_until = {};

  /// The wall clock's time since which the next record has waited in `input_order`.
  std::optional<std::int64_t> waiting_since_ms = {};
};

/// Finds the watermarks of a task's inputs, and sends those of its sinks to the readers of its internal topics.
///
/// A watermark is a record without key and value in every partition of the topic. It follows the records that it speaks
/// of, also in a transaction. Watermarks aren't saved: a task that starts closes nothing until all writers have
/// repeated theirs.
///
/// An idle writer speaks only for the past: it lets the time pass what the task had read before its watermark. So
/// windows wait for an idle writer that has died, until its task runs again.
class watermarks {
 public:
  /// The topology must use watermarks. The arguments must outlive all calls.
  watermarks(thread_services& with, task& of);

  /// `topic` is the topology's name. The result is valid as long as this object.
  input_progress& add_input(const std::string& topic);
  /// After all inputs have been added, when the task's stores are restored.
  void start();
  /// Errors: `errc::malformed`.
  result<void> receive(input_progress& input, const record_view& record);
  /// Before the task processes a record.
  void note_record(input_progress& input) {
    input.has_news = true;
    if (input.is_idle) [[unlikely]]
      wake_up(input);
  }
  /// The task has processed all its input, but for records that wait.
  void note_caught_up() { caught_up_ms_ = with_.home.wall_ms(); }
  /// Whether the program has a processor, and so may have timers that need timer clocks.
  [[nodiscard]] bool has_timer_clocks() const { return has_timer_clocks_; }
  /// The brokers have told the end of a partition that the wall clock may move. They are asked even while it has
  /// traffic, because an outage may be over before the partition is idle.
  void note_answer(input_progress& input) const;
  /// The end of one of the users' partitions at this time of the wall clock; none if the brokers haven't told it.
  void note_end(input_progress& input, std::optional<offset> end, std::int64_t wall_ms);
  /// The timer clock of the records that the task has taken from the input. `next` is the first offset that it hasn't.
  [[nodiscard]] std::int64_t read_clock_ms(input_progress& input, offset next, bool is_at_end) const;
  /// Whether this is one of the users' partitions, and has had no record for the idle time.
  [[nodiscard]] bool is_quiet(const input_progress& input) const;
  /// The lag of a quiet input at this time of the wall clock, open transactions included; none if it is unknown.
  void note_lag(input_progress& input, std::optional<std::int64_t> lag, std::int64_t wall_ms);

  /// The next watermarks tell the readers behind this input of a gap. They must be sent before the next commit.
  static void pass_gap(input_progress& input, std::int64_t time_ms) {
    input.unsent_gap_ms = std::max(input.unsent_gap_ms, time_ms);
  }
  [[nodiscard]] bool has_unsent_gap() const {
    return std::ranges::any_of(inputs_, [](const auto& each) { return each.second.unsent_gap_ms >= 0; });
  }

  /// Passes the inputs' watermarks to the task's operators.
  void update();
  /// Whether it is time for `send_marks`.
  [[nodiscard]] bool is_due(rt::time_point now) const { return now >= next_tick_; }
  result<void> send_marks(record_output& to);

 private:
  /// An internal topic that the task writes.
  struct output {
    std::vector<const node_spec*> sinks = {};
    std::optional<watermark> sent = {};
    rt::time_point sent_at = {};
    /// As `input_progress::has_snapshot_ended`, for all inputs that lead to the topic.
    bool has_snapshot_ended = false;
    /// Whether a processor follows the topic, and the timer clock for it.
    bool feeds_processor = false;
    std::int64_t timer_clock_ms = -1;
  };

  void wake_up(input_progress& input);
  [[nodiscard]] bool is_waking_up() const { return with_.home.now() < waking_until_; }
  [[nodiscard]] watermark combine_writers(input_progress& input) const;
  [[nodiscard]] watermark next_mark(const output& to) const;
  [[nodiscard]] std::int64_t unsent_gap_ms(const std::string& topic) const;
  result<void> send(const output& of, const watermark& mark, std::int64_t gap_ms, record_output& to) const;
  void follow_wall_clock(input_progress& input, std::int64_t wall_ms) const;
  /// Returns whether it has moved.
  bool advance_timer_clock(output& of) const;
  void warn_of_waiting_timers();
  void warn_if_stuck();
  void warn_of_slow_writers();
  void warn_of_overdue_results() const;
  void warn_of_open_results();

  thread_services& with_;
  task& task_;
  rt::duration idle_;
  /// Both by the topology's names of the topics.
  std::map<std::string, input_progress> inputs_;
  std::map<std::string, output> outputs_;
  /// The highest time of any input.
  std::int64_t latest_ms_ = -1;
  /// Until then no input counts as idle.
  rt::time_point waking_until_{};
  /// By the wall clock.
  std::int64_t caught_up_ms_ = -1;
  bool has_timer_clocks_ = false;
  /// After an outage, the timer clocks wait for the producers.
  rt::time_point timers_paused_until_{};
  /// As `task::clock_of_waiting_timers_ms`, at the last check.
  std::int64_t waiting_clock_ms_ = INT64_MAX;
  bool has_warned_of_open_results_ = false;
  rt::time_point next_tick_{};
  rt::time_point next_warning_{};
  rt::time_point next_lag_check_{};
};

}  // namespace moldau::streams
