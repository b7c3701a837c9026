#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <utility>

namespace moldau::broker {

/// Notices that a directory's writers keep waiting for its disk. A short burst doesn't count.
class overload_detector {
 public:
  /// A follower waits for its syncs before it fetches more, so it may fall behind without ever reaching the limit.
  static constexpr auto long_sync = std::chrono::milliseconds(250);

  /// Call it once a second, with the number of writers that wait for the limit of unsynced bytes, the number of all
  /// such waits so far, and the age of the oldest running sync.
  void check(int waiting, std::uint64_t waits, std::chrono::nanoseconds sync_age) {
    recent_checks_ <<= 1U;
    recent_checks_[0] = std::exchange(waits_, waits) != waits || waiting > 0 || sync_age >= long_sync;
    is_overloaded_ = is_overloaded_ ? recent_checks_.any() : recent_checks_.count() >= recent_checks_.size() / 2;
  }
  [[nodiscard]] bool is_overloaded() const { return is_overloaded_; }

 private:
  std::bitset<10> recent_checks_;
  std::uint64_t waits_ = 0;
  bool is_overloaded_ = false;
};

}  // namespace moldau::broker
