#pragma once

#include <algorithm>
#include <cstdint>

namespace moldau::values {

/// Exponential backoff: `first_ms`, doubled `times` times, but at most `max_ms`. It never overflows. Callers add their
/// own jitter.
[[nodiscard]] constexpr std::int64_t backoff_ms(std::int64_t first_ms, std::int64_t times, std::int64_t max_ms) {
  for (; times > 0 && first_ms > 0 && first_ms < max_ms; --times) {
    first_ms = first_ms > max_ms / 2 ? max_ms : 2 * first_ms;
  }
  return std::min(first_ms, max_ms);
}

/// The wait after one more failure: `first_ms` if there was no wait yet, and otherwise twice `last_ms`.
[[nodiscard]] constexpr std::int64_t next_backoff_ms(std::int64_t last_ms, std::int64_t first_ms, std::int64_t max_ms) {
  return last_ms == 0 ? backoff_ms(first_ms, 0, max_ms) : backoff_ms(last_ms, 1, max_ms);
}

}  // namespace moldau::values
