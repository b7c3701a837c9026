#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "core/rt/world.hpp"
#include "moldau/core/async_state.hpp"

/// Times that callers give, of any length, as ones that can be reckoned with.
namespace moldau::client {

[[nodiscard]] constexpr rt::duration wait_time(std::int64_t ms) {
  return detail::wait_time(std::chrono::milliseconds(ms));
}

/// The same in ms, for code that adds it to a clock itself.
[[nodiscard]] constexpr std::int64_t bounded_ms(std::int64_t ms) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(wait_time(ms)).count();
}

/// When so much time will have passed.
[[nodiscard]] constexpr rt::time_point later(rt::time_point now, std::int64_t ms) {
  return now + wait_time(ms);
}

}  // namespace moldau::client
