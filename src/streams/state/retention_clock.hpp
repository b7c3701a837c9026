#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "streams/state/saturated.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {

/// The time of a window or session store, and the removal of the rows that it has left behind.
///
/// Expired rows are hidden at once and deleted later. Persistent rows do that themselves. Rows in memory are deleted by
/// a sweep that moves on a little with every so many writes.
class retention_clock {
 public:
  /// A row's time begins `time_from_end` bytes before the end of its key. Persistent rows stay for `linger_ms` after
  /// they are hidden.
  retention_clock(row_map& rows, std::int64_t retention_ms, std::size_t time_from_end, std::int64_t linger_ms)
      : rows_(rows),
        retention_ms_(retention_ms),
        time_from_end_(time_from_end),
        linger_ms_(linger_ms),
        needs_sweep_(!rows.enable_expiry(time_from_end)) {}

  /// The length of a segment in Kafka Streams. After a commit without the operator's time, as earlier releases made
  /// them, a late record that comes first should continue its aggregate instead of starting it again.
  [[nodiscard]] static std::int64_t aggregate_linger_ms(std::int64_t retention_ms) {
    return std::max<std::int64_t>(retention_ms / 2, 60'000);
  }

  /// Rows with an earlier time are hidden.
  [[nodiscard]] std::int64_t oldest_ms() const {
    return std::min(add_saturated(time_ms_, 1 - retention_ms_), kept_from_ms_);
  }
  /// As `timed_store::keep_from`.
  void keep_from(std::int64_t time_ms) {
    kept_from_ms_ = kept_from_ms_ == INT64_MAX ? time_ms : std::max(kept_from_ms_, time_ms);
  }
  [[nodiscard]] std::int64_t retention_ms() const { return retention_ms_; }
  /// Called before each write, with the row's time.
  void advance(std::int64_t time_ms);

 private:
  void sweep();

  row_map& rows_;
  std::int64_t retention_ms_;
  std::size_t time_from_end_;
  std::int64_t linger_ms_;
  bool needs_sweep_;
  std::int64_t time_ms_ = -1;
  std::int64_t kept_from_ms_ = INT64_MAX;
  std::size_t writes_ = 0;
  /// The next sweep begins when both are reached.
  std::int64_t next_sweep_ms_ = 0;
  std::size_t next_sweep_writes_ = 0;
  /// The key at which the sweep goes on; nothing between two sweeps.
  std::optional<std::string> cursor_;
};

}  // namespace moldau::streams
