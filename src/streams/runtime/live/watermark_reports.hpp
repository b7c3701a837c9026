#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "streams/runtime/services/thread_services.hpp"
#include "streams/runtime/task/task.hpp"
#include "streams/runtime/time/input_progress.hpp"

namespace moldau::streams {

/// A partition of a task with watermarks.
struct timed_input {
  task::input* from = nullptr;
  input_progress* progress = nullptr;
};

/// By the topology's names of the topics.
using timed_inputs = std::map<std::string, timed_input>;

/// Warns of records, results and timers that wait for long. It changes no watermark.
class watermark_reports {
 public:
  /// The arguments must outlive all calls.
  watermark_reports(thread_services& with, const task& of, const timed_inputs& inputs)
      : with_(with), task_(of), inputs_(inputs) {}

  /// Call it regularly.
  void warn_of_waits();

 private:
  void warn_if_stuck();
  void warn_of_slow_writers();
  void warn_of_waiting_timers();
  void warn_of_overdue_results() const;
  void warn_of_open_results();

  thread_services& with_;
  const task& task_;
  const timed_inputs& inputs_;
  /// By topic and writer: how far it was behind the fastest writer at the last check.
  std::map<std::pair<std::string, task_id>, std::int64_t> writer_lags_ms_;
  /// As `task::clock_of_waiting_timers_ms`, at the last check.
  std::int64_t waiting_clock_ms_ = INT64_MAX;
  bool has_warned_of_open_results_ = false;
  rt::time_point next_warning_{};
  rt::time_point next_lag_check_{};
};

}  // namespace moldau::streams
