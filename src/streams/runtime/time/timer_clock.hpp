#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace moldau::streams {

/// With watermarks, a processor's wall-clock timers go by a **timer clock**: the wall clock's time up to which all
/// records have passed a place in the topology. It starts at the users' partitions, travels with the watermarks, and
/// falls behind wherever records wait.
///
/// This is the timer clock behind one such place, whose records leave in the order of a position: an offset or a time.
class timer_clock {
 public:
  /// The records that came before `time_ms` have arrived here, and their highest position is `last`.
  void add(std::int64_t time_ms, std::int64_t last) {
    while (!pending_.empty() && (pending_.back().last >= last || pending_.size() >= pending_max)) pending_.pop_back();
    pending_.push_back({time_ms, last});
  }
  /// All records below this position have left.
  void pass(std::int64_t first) {
    for (; !pending_.empty() && pending_.front().last < first; pending_.pop_front())
      time_ms_ = std::max(time_ms_, pending_.front().time_ms);
  }
  /// For records that wait from `first_ms` to `last_ms`; `first_ms` is `INT64_MAX` if none does. `input_ms` is the
  /// timer clock before this place. `last_ms` counts only with `is_sample`.
  std::int64_t follow(std::int64_t input_ms, std::int64_t first_ms, std::int64_t last_ms, bool is_sample) {
    if (is_sample || first_ms == INT64_MAX) add(input_ms, last_ms);
    pass(first_ms);
    return time_ms_;
  }

  /// -1 at first.
  [[nodiscard]] std::int64_t time_ms() const { return time_ms_; }
  [[nodiscard]] bool is_waiting() const { return !pending_.empty(); }

 private:
  struct sample {
    std::int64_t time_ms = 0;
    std::int64_t last = 0;
  };
  /// Beyond this, the clock moves in larger steps.
  static constexpr std::size_t pending_max = 8'192;

  std::deque<sample> pending_;
  std::int64_t time_ms_ = -1;
};

}  // namespace moldau::streams
