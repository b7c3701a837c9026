#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "streams/runtime/time/timer_clock.hpp"
#include "streams/runtime/time/watermark.hpp"
#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// The facts from which a partition's watermark follows.
struct input_progress {
  struct writer {
    watermark last = {.limit_ms = -1, .is_idle = false, .live_limit_ms = -1};
    rt::time_point heard_at = {};
    /// A watermark since `initial_end` has said so.
    bool has_snapshot_ended = false;
    std::int64_t timer_clock_ms = -1;
  };

  /// Of an internal topic; empty for the users' topics.
  std::map<task_id, writer> writers = {};
  /// The highest timestamp that the task has processed.
  std::int64_t time_ms = -1;
  /// The result of `watermark_valve::update`.
  watermark mark = {};
  /// The highest time that a writer has reached while it was active.
  std::int64_t active_ms = -1;
  /// Earlier watermarks were sent before the application's time was set back.
  offset valid_from = offset(0);
  /// The partition's end at the task's start.
  offset initial_end = offset(0);
  /// The task has processed all that the users' topics behind this input held when their tasks started.
  bool has_snapshot_ended = false;

  /// A record has come since the last update.
  bool has_news = false;
  rt::time_point active_at = {};
  /// For the users' topics, the brokers have confirmed that.
  bool is_idle = false;
  /// Of the users' topics: live producers will send no earlier record.
  std::int64_t drained_until_ms = -1;
  /// An earlier record shows that the traffic isn't live.
  std::int64_t expected_from_ms = -1;

  /// Of the users' topics: when the brokers last reported the end, whether a request has failed since, and the timer
  /// clock that follows from those ends.
  rt::time_point answered_at = {};
  bool has_missed_answer = false;
  timer_clock read_clock = {};
  /// The time to which the wall clock has moved it, and until when it mustn't.
  std::int64_t wall_clock_ms = -1;
  rt::time_point wall_clock_paused_until = {};

  /// The wall clock's time since which the next record has waited in `input_order`.
  std::optional<std::int64_t> waiting_since_ms = {};
};

}  // namespace moldau::streams
