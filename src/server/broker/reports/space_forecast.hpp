#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/rt/world.hpp"

namespace moldau::broker {

/// Estimates when a disk will be full, from the last half hour.
///
/// It compares the most free space of successive periods, which are longer than the interval of retention, and takes
/// the smallest loss. So neither retention's ups and downs nor a single import count as growth.
class space_forecast {
 public:
  void add(std::int64_t usable_bytes, rt::time_point now) {
    if (peaks_.empty() || now - period_start_ >= period) {
      if (peaks_.size() == periods) peaks_.erase(peaks_.begin());
      peaks_.push_back(usable_bytes);
      period_start_ = now;
    }
    peaks_.back() = std::max(peaks_.back(), usable_bytes);
  }

  /// Nothing unless the free space has been falling steadily.
  [[nodiscard]] std::optional<double> hours_to_fill(std::int64_t room_bytes) const {
    if (peaks_.size() < periods) return std::nullopt;
    std::int64_t loss = INT64_MAX;
    for (std::size_t i = 1; i < periods; ++i) loss = std::min(loss, peaks_[i - 1] - peaks_[i]);
    if (loss <= 0) return std::nullopt;
    return static_cast<double>(room_bytes) / static_cast<double>(loss) * period / std::chrono::hours(1);
  }

 private:
  static constexpr auto period = std::chrono::minutes(10);
  static constexpr std::size_t periods = 4;

  std::vector<std::int64_t> peaks_;
  rt::time_point period_start_{};
};

}  // namespace moldau::broker
