#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "core/rt/world.hpp"

namespace moldau::broker {

/// Bytes per second over the last 10 to 20 seconds, or since the start if that is later.
class byte_rate {
 public:
  explicit byte_rate(rt::time_point start) : previous_start_(start), current_start_(start) {}

  void add(std::size_t bytes, rt::time_point now) {
    if (now - current_start_ >= window) {
      const auto passed = (now - current_start_) / window;
      previous_bytes_ = passed == 1 ? current_bytes_ : 0;
      current_bytes_ = 0;
      current_start_ += passed * window;
      previous_start_ = current_start_ - window;
    }
    current_bytes_ += bytes;
  }

  [[nodiscard]] std::int64_t per_second(rt::time_point now) const {
    byte_rate rolled = *this;
    rolled.add(0, now);
    const double seconds = std::max(std::chrono::duration<double>(now - rolled.previous_start_).count(), 1.0);
    return static_cast<std::int64_t>(static_cast<double>(rolled.previous_bytes_ + rolled.current_bytes_) / seconds);
  }

 private:
  static constexpr auto window = std::chrono::seconds(10);

  rt::time_point previous_start_;
  rt::time_point current_start_;
  std::uint64_t previous_bytes_ = 0;
  std::uint64_t current_bytes_ = 0;
};

}  // namespace moldau::broker
