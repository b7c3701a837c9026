#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"
#include "server/coord/share/share_settings.hpp"
#include "server/coord/share/share_state.hpp"

namespace moldau::broker {

/// Identifies a member's locks on one broker, from the opening of its share session until that is closed. Never 0.
using lock_holder = std::uint64_t;

/// Numbered as in requests.
enum class acknowledgement_type : std::int8_t { gap = 0, accept = 1, release = 2, reject = 3, renew = 4 };

struct acknowledgement {
  offset first;
  offset last;
  acknowledgement_type type = acknowledgement_type::accept;
};

struct acquired_range {
  offset first;
  offset last;
  std::int16_t delivery_count = 0;

  friend bool operator==(const acquired_range&, const acquired_range&) = default;
};

/// One fetch's acquisitions in one partition.
struct record_claim {
  lock_holder holder = 0;
  /// Falls as records are acquired, and when a redelivery must be small.
  std::int64_t records_left = 0;
  /// The limit isn't rounded up to the end of a batch.
  bool is_exact = false;
  /// The response already has records of another partition.
  bool follows_others = false;
  /// Batches are joined into one range until it has this size.
  std::int32_t range_size = INT32_MAX;
  std::vector<acquired_range> acquired = {};
};

/// The states and locks of one share group's records in one partition, from the oldest unfinished record to the newest
/// delivered one. It has no I/O and no clock.
class record_window {
 public:
  /// Events since the last `take_events`.
  struct events {
    std::int64_t expired_locks = 0;
    /// Records that have reached the delivery limit.
    std::int64_t exhausted = 0;
    /// Unfinished records that were deleted from the log.
    std::int64_t deleted = 0;
    /// A fetch that found nothing may find something now.
    bool has_new_deliverable = false;
  };
  struct dead_range {
    offset first;
    offset last;
    std::int16_t delivery_count = 0;
    bool was_rejected = false;
  };
  struct unfinished_range {
    offset first;
    offset last;
    coord::record_state state = coord::record_state::available;
    std::int16_t delivery_count = 0;
    lock_holder holder = 0;
    /// The end of its lock, or of its redelivery delay; 0 if it has neither.
    std::int64_t deadline_ms = 0;
  };
  /// The next offset to deliver, and how many offsets from there are worth reading.
  struct deliverable {
    offset first;
    std::int64_t count = 0;
  };

  /// `settings` must outlive the window, and may change between calls.
  record_window(const coord::delivery_settings& settings, const coord::share_state& stored, std::int64_t now_ms);

  [[nodiscard]] offset start() const { return start_; }
  /// The first offset that was never delivered.
  [[nodiscard]] offset end() const { return end_; }

  /// Looks at offsets from `from` on. The result may lie at the log's end.
  [[nodiscard]] std::optional<deliverable> next_deliverable(offset from, const record_claim& claim) const;
  /// Locks the deliverable records of one log batch, and returns whether there were any. `first` must not be above
  /// `end()`.
  bool acquire(offset first, offset last, record_claim& claim, std::int64_t now_ms);
  /// Call after a claim's last `acquire`.
  void finish(const record_claim& claim);
  /// Archives offsets that hold nothing to deliver: markers, aborted batches and holes. Locked ones stay.
  void skip(offset first, offset last);
  /// The same for all offsets below the log's start.
  void trim(offset log_start);

  /// Applies all of the ascending ranges, or none. Errors: `invalid_record_state`.
  [[nodiscard]] result<void> acknowledge(lock_holder holder, std::span<const acknowledgement> ranges,
                                         std::int64_t now_ms);
  void release_all(lock_holder holder, std::int64_t now_ms);
  /// Ends the locks and redelivery delays that are due.
  void expire(std::int64_t now_ms);
  [[nodiscard]] std::optional<std::int64_t> next_deadline_ms() const;
  [[nodiscard]] bool has_locks() const;
  [[nodiscard]] bool has_locks_of(lock_holder holder) const;
  /// The unfinished records below `end()`, ascending. Available ones below `log_start` are left out: they are lost.
  [[nodiscard]] std::vector<unfinished_range> unfinished(offset log_start) const;

  /// The first range within these offsets that waits for its dead letters.
  [[nodiscard]] std::optional<dead_range> first_dead(offset from = offset(0), offset to = offset(INT64_MAX)) const;
  /// Their dead letters have been written.
  void archive_dead(offset first, offset last);

  /// Rises with each change that has to be stored.
  [[nodiscard]] std::uint64_t version() const { return version_; }
  /// The start, and the ranges that changed after that version; all of them without one. The epochs aren't set.
  [[nodiscard]] coord::share_state changes_since(std::optional<std::uint64_t> version) const;
  [[nodiscard]] events take_events() { return std::exchange(events_, {}); }

 private:
  /// Neighbouring offsets in one state.
  struct run {
    offset last;
    coord::record_state state = coord::record_state::available;
    std::int16_t delivery_count = 0;
    bool was_rejected = false;
    /// How many records its last delivery had.
    std::int32_t delivered_together = 0;
    lock_holder holder = 0;
    /// The end of its lock, or of its redelivery delay; 0 if it has neither.
    std::int64_t deadline_ms = 0;
    std::uint64_t changed_in = 0;
  };
  using runs = std::map<offset, run>;

  /// Makes a run begin at `at`, which lies in [start, end], and returns it.
  runs::iterator split(offset at);
  [[nodiscard]] runs::const_iterator run_at(offset at) const;
  [[nodiscard]] std::int64_t room() const { return settings_.max_locks - (end_ - start_); }
  [[nodiscard]] bool is_throttled(const run& one) const;
  [[nodiscard]] std::int64_t backoff_deadline_ms(std::int16_t delivery_count, std::int64_t now_ms) const;
  void extend_to(offset last);
  void finish_run(run& one, coord::record_state state);
  void give_up(run& one, bool was_rejected);
  void release(runs::value_type& one, bool backs_off, std::int64_t now_ms);
  [[nodiscard]] result<void> check_held(lock_holder holder, const acknowledgement& range) const;
  /// Moves the start past finished records, and joins equal neighbours.
  void tidy();

  const coord::delivery_settings& settings_;
  offset start_;
  offset end_;
  /// By their first offsets. They cover [start_, end_).
  runs runs_;
  std::uint64_t version_ = 0;
  events events_;
};

}  // namespace moldau::broker
