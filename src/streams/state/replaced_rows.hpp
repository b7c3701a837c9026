#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/streams/stores.hpp"

namespace moldau::streams {

/// The window store in which a `leading_table` keeps its replaced rows. A window starts at the time of the replacement.
[[nodiscard]] store_spec make_replaced_rows_store(const store_spec& table);
[[nodiscard]] std::string replaced_rows_name(std::string_view table);
/// Such a store may start empty or lose old rows: joins then get the table's newest rows.
[[nodiscard]] bool holds_replaced_rows(const store_spec& store);

/// The store of a table that may run ahead of the streams that join it. It keeps each replaced row until those streams
/// have passed it. Unlike in a versioned store, every update replaces the row, and the table's changelog stays plain.
class leading_table final : public key_value_store {
 public:
  /// `table` is a key-value store. The task commits `last_replaced_ms` with its offsets.
  leading_table(std::unique_ptr<state_store> table, window_store& replaced, std::int64_t& last_replaced_ms,
                std::function<std::int64_t()> wall_clock_ms);

  /// The row that the key had at that time; its newest row if that isn't known, as before a snapshot.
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

  [[nodiscard]] bool get_replaced(bytes_view key, std::int64_t time_ms, stored_value& into);
  [[nodiscard]] bool was_deleted(bytes_view key, std::int64_t time_ms);
  [[nodiscard]] bool should_keep_row(std::int64_t replaced_ms);

  std::unique_ptr<state_store> table_;
  key_value_store& rows_;
  window_store& replaced_;
  std::int64_t& last_replaced_ms_;
  std::function<std::int64_t()> wall_clock_ms_;
  stored_value old_row_;

  /// The lowest times of the lookups since `second_start_ms_` was set, and since the last expiry.
  std::int64_t recent_lookup_ms_ = no_lookup_ms;
  std::int64_t oldest_lookup_ms_ = no_lookup_ms;
  /// The current second of the table's time.
  std::int64_t second_start_ms_ = 0;
  std::int64_t updates_in_second_ = 0;
  bool is_stream_current_ = false;
  /// The time of the last update that kept no row.
  std::int64_t last_skipped_ms_ = -1;

  /// By the wall clock.
  std::int64_t last_expiry_ms_;
  std::int64_t day_start_ms_;
  std::int64_t replaced_before_day_ms_;
};

}  // namespace moldau::streams
