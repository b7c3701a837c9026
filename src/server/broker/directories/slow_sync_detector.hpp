#pragma once

#include <cstddef>
#include <deque>
#include <optional>

#include "core/rt/world.hpp"

namespace moldau::broker {

/// Notices that a directory's rounds of writes and syncs take seconds. The `disk_watchdog` misses that while each
/// single call is quick enough. Time is counted in checks, so that a pause of the process doesn't count.
class slow_sync_detector {
 public:
  static constexpr std::size_t slow_seconds = 5;

  /// Call it once a second, with the start of the oldest running round.
  void check(rt::time_point now, std::optional<rt::time_point> oldest_start) {
    if (slow_checks_left_ > 0) --slow_checks_left_;
    if (checks_.size() == slow_seconds) {
      // The finding lasts until the next round can have proved slow too.
      if (oldest_start && *oldest_start <= checks_.front()) slow_checks_left_ = 2 * slow_seconds;
      checks_.pop_front();
    }
    checks_.push_back(now);
  }
  [[nodiscard]] bool is_slow() const { return slow_checks_left_ > 0; }

 private:
  std::deque<rt::time_point> checks_;
  std::size_t slow_checks_left_ = 0;
};

}  // namespace moldau::broker
