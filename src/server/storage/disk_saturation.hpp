#pragma once

#include <chrono>
#include <optional>

#include "core/rt/world.hpp"

namespace moldau::storage {

/// Tells from the duration of a disk's syncs whether it is saturated. The quickest sync is the cost of a flush. Syncs
/// that keep taking much longer spend their time in the disk's queue.
///
/// Rounds that skip the journal are slow on any disk, since they flush once for each log. They would keep a disk
/// saturated for ever, so a probe ends that state now and then, and the journal gets another try.
class disk_saturation {
 public:
  /// The sync counts for at most `without_jobs`. Background jobs have to yield by themselves, and skipping the journal
  /// for their sake would only delay the writers further.
  void note_sync(rt::time_point begun, rt::time_point now, std::optional<rt::duration> without_jobs = std::nullopt);

  /// The usual duration of a sync while the disk is saturated, and otherwise zero.
  [[nodiscard]] rt::duration queue_time() const { return is_saturated() ? recent_ : rt::duration::zero(); }

 private:
  /// The margin covers the waits for a busy processor, which a sync's duration includes.
  [[nodiscard]] rt::duration limit() const { return 3 * quickest_ + std::chrono::milliseconds(12); }
  [[nodiscard]] bool is_saturated() const { return recent_ > limit(); }

  rt::duration quickest_ = std::chrono::seconds(1);
  /// A moving average.
  rt::duration recent_{};
  rt::time_point saturated_since_{};
  /// The next probe is due after this many times a sync's duration.
  int probe_interval_ = 0;
  /// Syncs that begin earlier may have been queued before the last probe.
  rt::time_point ignored_until_{};
  /// The last probe has failed if the disk is saturated again before this.
  rt::time_point probe_end_{};
};

}  // namespace moldau::storage
