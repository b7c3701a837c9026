#pragma once

#include <bitset>
#include <cstdint>
#include <utility>

namespace moldau::broker {

/// Notices that a directory's writers keep waiting for its limit of unsynced bytes. A short burst doesn't count.
class overload_detector {
 public:
  /// Call it once a second, with the number of writers that wait, and of all waits so far.
  void check(int waiting, std::uint64_t waits) {
    recent_checks_ <<= 1U;
    recent_checks_[0] = std::exchange(waits_, waits) != waits || waiting > 0;
    is_overloaded_ = is_overloaded_ ? recent_checks_.any() : recent_checks_.count() >= recent_checks_.size() / 2;
  }
  [[nodiscard]] bool is_overloaded() const { return is_overloaded_; }

 private:
  std::bitset<10> recent_checks_;
  std::uint64_t waits_ = 0;
  bool is_overloaded_ = false;
};

}  // namespace moldau::broker
