#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <string>

namespace moldau::streams {

/// The `grace_ms` of windows before a call of `grace`. A new application refuses to start with it. In a window that the
/// application already has, it counts as 0.
inline constexpr std::int64_t unstated_grace = std::numeric_limits<std::int64_t>::min();

/// Which records of two streams belong together: those of one key whose times are close. Made by `within`.
struct join_windows {
  /// How much earlier, and how much later, than the left record the right one may be; both bounds count.
  std::int64_t before_ms = 0;
  std::int64_t after_ms = 0;
  /// How much longer `left_join` and `outer_join` wait for late partners, in the stream's time. Default: 0.
  std::int64_t grace_ms = unstated_grace;

  [[nodiscard]] constexpr join_windows before(std::chrono::milliseconds time) const {
    return {.before_ms = time.count(), .after_ms = after_ms, .grace_ms = grace_ms};
  }
  [[nodiscard]] constexpr join_windows after(std::chrono::milliseconds time) const {
    return {.before_ms = before_ms, .after_ms = time.count(), .grace_ms = grace_ms};
  }
  [[nodiscard]] constexpr join_windows grace(std::chrono::milliseconds time) const {
    return {.before_ms = before_ms, .after_ms = after_ms, .grace_ms = time.count()};
  }
};

/// At most `difference` apart: `ms::within(10min).grace(1min)`.
[[nodiscard]] constexpr join_windows within(std::chrono::milliseconds difference) {
  return {.before_ms = difference.count(), .after_ms = difference.count()};
}

/// Names of a join of two streams. Both may be left out.
struct join_options {
  /// Of its nodes and topics in `describe()`.
  std::string step = {};
  /// Of its stores, and so of their changelogs.
  std::string store = {};
};

/// How long the records of a stream wait for late updates of a versioned table, in the stream's time:
/// `orders.join(prices, make, ms::join_grace(1min))`.
struct join_grace {
  constexpr explicit join_grace(std::chrono::milliseconds time) : time_ms(time.count()) {}
  std::int64_t time_ms;
};

/// Which side's records give results without a partner.
enum class join_kind : std::uint8_t { inner, left, outer };

}  // namespace moldau::streams
