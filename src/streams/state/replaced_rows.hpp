#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/streams/stores.hpp"
#include "streams/state/row_lookups.hpp"
#include "streams/state/timed_store.hpp"

namespace moldau::streams {

/// The window store in which a `leading_table` keeps its replaced rows. A window starts at the time of the replacement.
[[nodiscard]] store_spec make_replaced_rows_store(const store_spec& table);
[[nodiscard]] std::string replaced_rows_name(std::string_view table);
/// Such a store may start empty or lose old rows: joins then get the table's newest rows.
[[nodiscard]] bool holds_replaced_rows(const store_spec& store);

/// A row that is created up to this much later than a record counts as written with it, as in one transaction of a
/// database.
inline constexpr std::int64_t new_row_tolerance_ms = 200;

/// The store of a table that may run ahead of the streams that join it. It keeps each replaced row until those streams
/// have passed it. Unlike in a versioned store, every update replaces the row, and the table's changelog stays plain.
class leading_table final : public key_value_store, public row_lookups {
 public:
  struct times {
    /// The task commits it with its offsets.
    std::int64_t& last_replaced_ms;
    /// From then on, a key without a replaced row had no row. `INT64_MAX` if it may have had one, as before a snapshot.
    std::int64_t complete_from_ms;
    /// The joins may still get records from this time on. Null if that isn't known.
    const std::int64_t* watermark_ms;
    std::function<std::int64_t()> wall_clock_ms;
  };

  /// The task commits these times. Each is -1 until it is known.
  struct history {
    /// The highest time of the rows that the table had at the application's first start.
    std::int64_t& snapshot_until_ms;
    /// The time of the last record behind a gap in the table's topic, and the wall clock's time at which it was read.
    std::int64_t& gap_until_ms;
    std::int64_t& gap_seen_ms;
    /// The highest time of the table's updates.
    std::int64_t highest_ms;
    /// Called when a record may have missed the row of its time. The row that was there instead is this much later.
    std::function<void(std::int64_t lead_ms)> report;
    /// For a stream with `timestamp_of`: the Kafka timestamp of the current input record, or -1.
    std::function<std::int64_t()> written_ms = {};
  };

  /// `table` is a key-value store.
  leading_table(std::unique_ptr<state_store> table, window_store& replaced, times of);

  /// From now on, a key without a row at a record's time gives its next row, and only if that belongs to the first
  /// snapshot or is within `new_row_tolerance_ms` of the record's time or of `history::written_ms`.
  void limit_later_rows(history of);
  /// The table has all rows that existed at the task's start. Returns true if that was the application's first start.
  bool end_snapshot();
  void note_gap(std::int64_t time_ms, std::int64_t now_ms) override;

  /// The row that the key had at that time. If that isn't known, its newest row, or as `limit_later_rows` says.
  bool get_as_of(bytes_view key, std::int64_t time_ms, stored_value& into);

  bool get(bytes_view key, stored_value& into) override { return rows_.get(key, into); }
  void put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override;
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    rows_.walk(from, to, visit);
  }
  void restore(const changelog_record& from) override { rows_.restore(from); }
  void before_commit() override;

 private:
  static constexpr std::int64_t no_lookup_ms = INT64_MAX;

  /// Sets `next_ms` to the time of the key's next change, if it has one.
  bool find_row(bytes_view key, std::int64_t time_ms, stored_value& into, std::int64_t& next_ms);
  /// Reads the key's first row that was replaced after `time_ms`, and returns when that happened.
  [[nodiscard]] std::optional<std::int64_t> get_replaced(bytes_view key, std::int64_t time_ms, stored_value& into);
  /// Whether a record gets the key's next row, which has the time `row_ms`.
  [[nodiscard]] bool takes_later_row(bytes_view key, std::int64_t time_ms, std::int64_t row_ms, bool has_changed);
  [[nodiscard]] bool was_deleted(bytes_view key, std::int64_t time_ms);

  std::unique_ptr<state_store> table_;
  key_value_store& rows_;
  window_store& replaced_;
  timed_store& retention_;
  times times_;
  stored_value old_row_;
  std::optional<history> history_;
  std::int64_t start_ms_ = times_.wall_clock_ms();

  /// The lowest time of the lookups since the last expiry.
  /// Of the changes that this instance has read since its start.
  std::int64_t earliest_change_ms_ = INT64_MAX;
  std::int64_t oldest_lookup_ms_ = no_lookup_ms;

  /// By the wall clock.
  std::int64_t last_expiry_ms_;
  std::int64_t day_start_ms_;
  std::int64_t replaced_before_day_ms_;
};

}  // namespace moldau::streams
