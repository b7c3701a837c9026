#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "streams/runtime/live/watermark_reports.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/runtime/task/task.hpp"
#include "streams/runtime/time/watermark_valve.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {

/// Whether some step of the program waits for quiet partitions, and the program hasn't set an idle time.
[[nodiscard]] bool follows_live_traffic(const topology_parts& parts);

/// Connects a task with its `watermark_valve`: passes the watermarks of its inputs to its operators, and sends those
/// of its sinks to the readers of its internal topics.
///
/// A watermark follows the records that it speaks of, also in a transaction. Watermarks aren't saved: a task that
/// starts closes nothing until all writers have repeated theirs.
class watermarks {
 public:
  /// The topology must use watermarks. The arguments must outlive all calls.
  watermarks(thread_services& with, task& of);

  /// `topic` is the topology's name. The result is valid as long as this object.
  input_progress& add_input(const std::string& topic);
  /// After all inputs have been added, when the task's stores are restored.
  void start(bool has_committed);
  /// Returns the time behind a gap that the watermark tells of, or -1. Errors: `errc::malformed`.
  result<std::int64_t> receive(const std::string& topic, const record_view& record);
  /// Before the task processes a record. `time_ms` is `INT64_MAX` if it is unknown, or says nothing about the traffic.
  void note_record(input_progress& input, std::int64_t time_ms) {
    if (watermark_valve::note_record(input, time_ms)) [[unlikely]] {
      if (valve_.note_surprise(input, time_ms, with_.home.now())) update();
    }
  }
  /// The task has processed all its input, but for records that wait.
  void note_caught_up() { caught_up_ms_ = with_.home.wall_ms(); }
  /// Whether the program has a processor, and so may have timers that need timer clocks.
  [[nodiscard]] bool has_timer_clocks() const { return valve_.settings().has_timer_clocks; }
  /// Whether the brokers must be asked for the partition's end. `is_empty`: nothing of it is buffered.
  [[nodiscard]] bool needs_end(const input_progress& input, bool is_empty) const;
  /// As `watermark_valve::note_end`. `update` must follow.
  void note_end(input_progress& input, const std::optional<watermark_valve::partition_end>& answer,
                std::int64_t asked_ms) {
    valve_.note_end(input, answer, asked_ms, with_.home.now());
  }
  /// As `watermark_valve::read_clock_ms`.
  [[nodiscard]] std::int64_t read_clock_ms(input_progress& input, offset next, bool is_at_end) const {
    return valve_.read_clock_ms(input, next, is_at_end, {with_.home.now(), with_.home.wall_ms()});
  }

  /// The next watermarks tell the readers behind this input of a gap. They must be sent before the next commit.
  void pass_gap(const task::input& from, std::int64_t time_ms);
  [[nodiscard]] bool has_unsent_gap() const { return !unsent_gaps_ms_.empty(); }

  /// Passes the inputs' watermarks to the task's operators.
  void update();
  /// Whether it is time for `send_marks`.
  [[nodiscard]] bool is_due(rt::time_point now) const;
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

  [[nodiscard]] bool is_hurried(rt::time_point now) const {
    return valve_.settings().follows_live_traffic && now < with_.hurried_until;
  }
  [[nodiscard]] watermark next_mark(const output& to) const;
  /// Whether the readers need this watermark, although they have the last one.
  [[nodiscard]] bool is_news(const output& to, const watermark& next) const;
  [[nodiscard]] std::int64_t unsent_gap_ms(const std::string& topic) const;
  result<void> send(const output& of, const watermark& mark, std::int64_t gap_ms, record_output& to) const;
  /// Returns whether it has moved.
  bool advance_timer_clock(output& of) const;

  thread_services& with_;
  task& task_;
  watermark_valve valve_;
  timed_inputs inputs_;
  /// By the topology's names of the topics.
  std::map<std::string, output> outputs_;
  std::map<const task::input*, std::int64_t> unsent_gaps_ms_;
  watermark_reports reports_;
  /// The highest time of any input.
  std::int64_t latest_ms_ = -1;
  /// By the wall clock.
  std::int64_t caught_up_ms_ = -1;
  /// The interval of the watermarks while the thread is hurried.
  rt::duration hurried_interval_;
  std::optional<rt::time_point> last_tick_;
};

}  // namespace moldau::streams
