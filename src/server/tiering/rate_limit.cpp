#include "server/tiering/rate_limit.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace moldau::tiering {

void rate_limit::advance(rt::time_point now, std::int64_t bytes_per_s) {
  // Another core may have read the clock later and come first.
  if (now <= updated_) return;
  const std::chrono::duration<double> elapsed = now - std::exchange(updated_, now);
  passed_bytes_ = std::min(reserved_bytes_, passed_bytes_ + elapsed.count() * static_cast<double>(bytes_per_s));
}

rate_limit::ticket rate_limit::reserve(rt::time_point now, std::uint64_t bytes, std::int64_t bytes_per_s) {
  const std::scoped_lock locked(guard_);
  advance(now, bytes_per_s);
  return std::exchange(reserved_bytes_, reserved_bytes_ + static_cast<double>(bytes));
}

rt::duration rate_limit::time_left(rt::time_point now, ticket place, std::int64_t bytes_per_s) {
  constexpr double year_s = 365.0 * 24 * 3600;
  const std::scoped_lock locked(guard_);
  advance(now, bytes_per_s);
  const double left_s = std::clamp((place - passed_bytes_) / static_cast<double>(bytes_per_s), 0.0, year_s);
  return std::chrono::duration_cast<rt::duration>(std::chrono::duration<double>(left_s));
}

}  // namespace moldau::tiering
