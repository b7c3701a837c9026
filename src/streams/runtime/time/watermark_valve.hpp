#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "streams/runtime/time/input_progress.hpp"
#include "streams/runtime/time/watermark_format.hpp"

namespace moldau::streams {

/// A live producer's record reaches its broker within this time of its timestamp.
inline constexpr std::int64_t live_delay_max_ms = 200;

/// A reading of both clocks.
struct instant {
  rt::time_point now = {};
  std::int64_t wall_ms = 0;
};

/// The rule for the time of one task's partitions, like Flink's StatusWatermarkValve. It takes facts and gives
/// watermarks, and has no clock, network or log.
///
/// **A partition's limit is its highest timestamp**, and that of an internal topic is the lowest of its writers'. Two
/// rules keep a quiet partition from holding the others:
///
/// - **Live traffic.** Once the brokers have confirmed that a partition was read to its end, its live limit follows the
///   wall clock, `live_delay_max_ms` behind. A record below that limit shows that the traffic isn't live. The live
///   limits are then void for as long as that record was behind, so a replay of old data keeps its order.
/// - **Idleness.** A partition that was read to its end, and has had no record for the idle time, sets no limit. An
/// idle
///   writer speaks only for the past: it lets the time pass what the task had read before its watermark. So windows
///   wait for an idle writer that has died, until its task runs again.
class watermark_valve {
 public:
  struct rules {
    rt::duration idle = {};
    bool follows_live_traffic = false;
    /// Whether `read_clock_ms` is used.
    bool has_timer_clocks = false;
    /// As `topology::close_windows_by_wall_clock`.
    std::optional<std::int64_t> wall_clock_delay_ms = {};
  };
  /// The brokers' answer about one of the users' partitions.
  struct partition_end {
    offset end = no_offset;
    /// The task has processed every record before that end, and no transaction is open there.
    bool is_drained = false;
    /// Some records haven't been fetched.
    bool has_lag = false;
  };
  enum class start_kind : std::uint8_t {
    first,          ///< The task has never committed.
    resumed,        ///< It has run elsewhere, or in an earlier process.
    after_failure,  ///< It has run on this thread, as before an outage.
  };

  explicit watermark_valve(const rules& given) : rules_(given) {}

  /// `writers` is empty for the users' topics. The result is valid as long as this object.
  input_progress& add_input(const std::vector<task_id>& writers);
  void start(start_kind kind, rt::time_point now);

  /// Before the task processes a record. If this returns true, `note_surprise` must follow.
  [[nodiscard]] static bool note_record(input_progress& input, std::int64_t time_ms) {
    input.has_news = true;
    return input.is_idle || time_ms < input.expected_from_ms;
  }
  /// The record has ended a pause, or is too old for live traffic. Returns whether `update` must precede it.
  bool note_surprise(input_progress& input, std::int64_t time_ms, rt::time_point now);
  /// `read_ms` is the highest time that the task has read, which an idle writer lets pass.
  void note_watermark(input_progress& input, const watermark_message& message, offset at, std::int64_t read_ms,
                      rt::time_point now);
  /// `answer` is none if the request has failed. `asked_ms` is the wall clock's time before the request.
  void note_end(input_progress& input, const std::optional<partition_end>& answer, std::int64_t asked_ms,
                rt::time_point now);
  /// Sets the `mark` of each input.
  void update(instant at);

  /// Whether this is one of the users' partitions, and has had no record for the idle time.
  [[nodiscard]] bool is_quiet(const input_progress& input, rt::time_point now) const;
  /// A record has ended a pause, and may be part of a backlog whose other parts haven't arrived yet.
  [[nodiscard]] bool is_waking_up(rt::time_point now) const { return now < waking_until_; }
  /// The timer clock of the records that the task has taken from the input. `next` is the first offset that it hasn't.
  [[nodiscard]] std::int64_t read_clock_ms(input_progress& input, offset next, bool is_at_end, instant at) const;
  [[nodiscard]] const rules& settings() const { return rules_; }

 private:
  [[nodiscard]] bool is_live(rt::time_point now) const { return rules_.follows_live_traffic && now >= not_live_until_; }
  /// Returns whether the task wasn't waking up yet.
  bool wake_up(input_progress& input, rt::time_point now);
  void note_answer(input_progress& input, bool is_answered, rt::time_point now);
  void follow_wall_clock(input_progress& input, std::int64_t wall_ms, std::int64_t delay_min_ms,
                         rt::time_point now) const;
  [[nodiscard]] watermark watermark_of_partition(const input_progress& input, rt::time_point now) const;
  [[nodiscard]] watermark combine_writers(input_progress& input, rt::time_point now) const;

  rules rules_;
  std::deque<input_progress> inputs_;
  rt::time_point updated_at_{};
  /// Until then no input counts as idle.
  rt::time_point waking_until_{};
  rt::time_point not_live_until_{};
  /// After an outage, the timer clocks wait for the producers.
  rt::time_point timers_paused_until_{};
};

}  // namespace moldau::streams
