#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sql/database.hpp"
#include "sql/source/column_mapping.hpp"
#include "sql/source/recent_rows.hpp"

namespace moldau::connectors::sql {

/// What a table or query is read by, from the source's settings.
struct read_options {
  /// `mode`: by a column that counts up, by the time of the last change, by both; neither: all of it every time.
  bool by_number = false;
  bool by_time = false;
  /// As the database spells them. The first of the times that isn't null counts.
  std::string number_column = {};
  std::vector<std::string> time_columns = {};
  std::int64_t time_delay_ms = 0;
  bool waits_for_transactions = false;
  /// A row whose time or number is null fails the task.
  bool refuses_nulls = false;
  /// `database::reuses_numbers`.
  bool has_reused_numbers = false;
  /// `query.suffix`.
  std::string suffix = {};
  std::int64_t batch_rows = 1000;
  mapping_options mapping = {};
  /// Replaces the database's clock in simulations: microseconds since 1970.
  std::function<std::int64_t()> clock = {};
};

/// How far a table has been read. Stored as Java's connector does, so that one goes on where the other stopped.
struct read_position {
  std::optional<std::int64_t> number;
  std::optional<std::int64_t> time_us;
  /// `recent_rows::text`, in the stored position after a query's last row.
  std::string recent = {};

  [[nodiscard]] static read_position from(const connect::value& stored);
  [[nodiscard]] connect::value stored() const;
  friend bool operator==(const read_position&, const read_position&) = default;
};

/// Where a query ends.
struct read_bound {
  /// Exclusive.
  std::int64_t until_us = 0;
  /// A condition on the number, such as " <= 7". Empty: none.
  std::string numbers = {};
  /// Those that were open when the bound was chosen, and so may still commit rows below it.
  std::vector<std::string> transactions = {};
};

/// Reads one table, or one query, again and again.
///
/// Several rows may have the same position. Such a row's record carries the position before it, and only the last one
/// its own: a restart in the middle repeats them, and misses none.
///
/// A time is read only when no later change can get it any more: after the end of its second, or of its day for a
/// date column. No row is read while an open transaction may still commit an earlier one.
class table_reader {
 public:
  /// `query` instead of a table, if it isn't empty.
  table_reader(read_options options, table_name table, std::string query, read_position from);

  /// The next records, `batch_rows` at most, with `value`, `value_schema` and `source_offset`. None: this was all for
  /// now.
  result<std::vector<connect::record>> next(database& from);
  /// The connection is gone: what was given out stays so, the rest comes with the next one.
  void reset();

  [[nodiscard]] const table_name& table() const { return table_; }
  /// Once after a connection has found that the table's numbers end below the position, as after a restore.
  [[nodiscard]] std::optional<std::string> take_shortfall() { return std::exchange(shortfall_, std::nullopt); }
  /// A warning about rows that the queries leave out, after each check. Empty if there are none.
  [[nodiscard]] std::optional<std::string> take_unread_rows() { return std::exchange(unread_rows_, std::nullopt); }

 private:
  result<void> check_unread_rows(database& from);
  result<void> compare_with_highest_number(database& from);
  /// Leaves no cursor while it waits for open transactions.
  result<void> begin(database& from);
  result<read_bound> choose_bound(database& from) const;
  result<bool> is_settled(database& from, read_bound& bound, bool is_new) const;
  /// The highest bound below which no row can be committed any more, if there is one.
  result<std::optional<read_bound>> find_settled_bound(database& from);
  /// Moves the position back to the last row that is still the same.
  result<void> follow_reused_numbers(database& from);
  [[nodiscard]] bool orders_commits(const database& from) const;
  result<void> describe(const database& from, const std::vector<column>& columns);
  result<std::int64_t> time_bound_us(database& from) const;
  result<std::optional<std::int64_t>> last_time_within_limit(database& from, const read_bound& bound);
  [[nodiscard]] std::string select_text(const database& from) const;
  result<void> read(database& from);
  result<read_position> position_of(const database& from, const row& one) const;
  void release_held(bool is_position_complete);

  read_options options_;
  table_name table_;
  std::string query_;
  /// The last position all of whose rows went into `ready_`.
  read_position position_;

  recent_rows recent_;
  /// The cursor that has found the last unchanged row. It keeps that state of the database for the next query.
  std::unique_ptr<cursor> recent_cursor_;
  /// It waits for its transactions to end.
  std::optional<read_bound> unsettled_;
  std::chrono::steady_clock::time_point unsettled_since_;
  bool has_reported_wait_ = false;

  std::unique_ptr<cursor> cursor_;
  std::optional<row_mapping> mapping_;

  std::optional<std::string> shortfall_;
  std::optional<std::string> unread_rows_;
  std::chrono::steady_clock::time_point next_check_;
  std::size_t number_index_ = 0;
  std::vector<std::size_t> time_indexes_;
  /// The type that the time columns are compared as.
  column time_type_;
  bool has_date_column_ = false;
  bool has_local_column_ = false;
  /// The members above are known.
  bool is_described_ = false;
  /// The position that the open cursor began after.
  read_position cursor_start_;
  std::int64_t read_rows_ = 0;
  /// The cursor was closed before its end.
  bool has_more_ = false;
  bool is_round_over_ = false;
  std::deque<connect::record> ready_;
  std::optional<error> refusal_;
  /// The last row: whether its position is complete shows with the next one.
  std::optional<connect::record> held_;
  read_position held_position_;
};

}  // namespace moldau::connectors::sql
