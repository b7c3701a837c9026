#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "moldau/streams/stores.hpp"

namespace moldau::streams {

/// The part of a joined table's store that reports the records which may have missed the row of their time: because
/// that row came too late, or because compaction has removed it.
class row_lookups {
 public:
  /// The argument is the distance between the record and the key's change.
  using reporter = std::function<void(std::int64_t by_ms)>;

  virtual ~row_lookups() = default;

  /// Until this call, the other functions report nothing.
  void watch_lookups(reporter of_late_row, reporter of_removed_row);
  /// For an inner join: a row is also late if it was written shortly after a record that found none.
  void watch_misses() { missed_row_delay_max_ms_ = 60'000; }
  /// For a join that doesn't wait for its table: a missed row is late if it was written before the record.
  void watch_overtaken_rows() { missed_row_delay_max_ms_ = 0; }
  [[nodiscard]] bool is_watched() const { return !recent_.empty(); }
  /// Records are missing in the table's topic before one with this time, as after compaction.
  virtual void note_gap(std::int64_t time_ms, std::int64_t now_ms);
  [[nodiscard]] bool has_gap() const { return gap_seen_ms_ >= 0; }

  /// `next_ms` is the time of a later change of the key that the table already has, or -1.
  void note_lookup(bytes_view key, std::int64_t time_ms, bool is_found, std::int64_t next_ms);
  /// Before the table takes an update.
  void check_update(bytes_view key, std::int64_t row_ms, bool is_deletion);

 private:
  struct lookup {
    std::size_t hash = 0;
    /// The highest time of the key's lookups.
    std::int64_t time_ms = -1;
    /// Those since the key's last update: how many found no row, and how many found one.
    std::uint32_t misses = 0;
    std::uint32_t hits = 0;
    /// The last lookup found no row, and the table had no later one either.
    bool awaits_row = false;
  };

  /// Compaction removes a row only if the key has a later change, and then all the rows before it too.
  [[nodiscard]] bool may_have_lost_row(std::int64_t time_ms, bool is_found, std::int64_t next_ms) const {
    return next_ms > time_ms && next_ms <= gap_seen_ms_ && (!is_found || time_ms < gap_until_ms_);
  }

  void check_miss(std::int64_t time_ms, std::int64_t row_ms) const;

  /// A row that follows a miss by more than this is an ordinary new row.
  std::int64_t missed_row_delay_max_ms_ = INT64_MIN;
  reporter report_late_row_;
  reporter report_removed_row_;
  /// By the hashes of the keys.
  std::vector<lookup> recent_;
  /// As in `leading_table::history`.
  std::int64_t gap_until_ms_ = -1;
  std::int64_t gap_seen_ms_ = -1;
};

}  // namespace moldau::streams
