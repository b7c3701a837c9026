#pragma once

#include <algorithm>
#include <cstdint>

#include "streams/state/saturated.hpp"

namespace moldau::streams {

/// The progress of an input or an operator in event time. The default is that of no input at all.
///
/// An active input has the same value in both times, so several of them give the least. An idle input sets no limit,
/// so it counts only once the active ones have passed it or are idle too.
struct watermark {
  static constexpr std::int64_t unlimited_ms = INT64_MAX;

  /// The highest time of any input.
  std::int64_t reached_ms = -1;
  /// Records from this time on may still come.
  std::int64_t limit_ms = unlimited_ms;
  bool is_idle = true;
  /// The limit for live traffic, whose records arrive soon after their timestamps; -1 if the traffic isn't live.
  std::int64_t live_limit_ms = unlimited_ms;

  /// The limit that operators go by.
  [[nodiscard]] std::int64_t effective_limit_ms() const { return std::max(limit_ms, live_limit_ms); }
  [[nodiscard]] std::int64_t time_ms() const { return std::min(reached_ms, effective_limit_ms()); }

  void add_input(const watermark& other) {
    reached_ms = std::max(reached_ms, other.reached_ms);
    limit_ms = std::min(limit_ms, other.limit_ms);
    is_idle &= other.is_idle;
    live_limit_ms = std::min(live_limit_ms, other.live_limit_ms);
  }
  /// Records from this time on are awaited. `unlimited_ms` changes nothing.
  void hold_at(std::int64_t from_ms) {
    add_input({.limit_ms = from_ms, .is_idle = from_ms == unlimited_ms, .live_limit_ms = from_ms});
  }
  /// For the results of an operator that lag this far behind its time.
  void delay_by(std::int64_t delay_ms) {
    reached_ms = std::max<std::int64_t>(add_saturated(reached_ms, -delay_ms), -1);
    for (std::int64_t* each : {&limit_ms, &live_limit_ms}) {
      if (*each != unlimited_ms) *each = std::max<std::int64_t>(add_saturated(*each, -delay_ms), -1);
    }
  }

  friend bool operator==(const watermark&, const watermark&) = default;
};

}  // namespace moldau::streams
