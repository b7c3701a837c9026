#pragma once

#include <algorithm>
#include <chrono>

#include "rt/world.hpp"

namespace moldau::storage {

/// Tells from the duration of a disk's syncs whether it is saturated. The quickest sync is the cost of a flush. Syncs
/// that keep taking much longer spend their time in the disk's queue.
class disk_saturation {
 public:
  void note_sync(rt::duration took) {
    quickest_ = std::min(quickest_, took);
    // One hiccup doesn't make a disk saturated.
    const rt::duration counted = std::min(took, 4 * std::max(recent_, limit()));
    recent_ += (counted - recent_) / 8;
  }

  /// The usual duration of a sync while the disk is saturated, and otherwise zero.
  [[nodiscard]] rt::duration queue_time() const { return recent_ > limit() ? recent_ : rt::duration::zero(); }

 private:
  [[nodiscard]] rt::duration limit() const { return 3 * quickest_ + std::chrono::milliseconds(4); }

  rt::duration quickest_ = std::chrono::seconds(1);
  /// A moving average.
  rt::duration recent_{};
};

}  // namespace moldau::storage
