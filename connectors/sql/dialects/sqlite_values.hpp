#pragma once

#include <cstdint>
#include <optional>

#include "sql/access.hpp"

/// SQLite has no types for times, and converts values by a column's affinity instead of refusing them.
namespace moldau::connectors::sql {

/// Times as sqlite-jdbc stores them: text, an integer since 1970, or a Julian day.
struct sqlite_times {
  /// Reads `date_precision`, `date_class` and `date_string_format`.
  [[nodiscard]] static result<sqlite_times> from(const access& to);

  /// Each gives nothing for a stored value that is no such time.
  [[nodiscard]] std::optional<std::int64_t> instant_us(const connect::value& stored) const;
  [[nodiscard]] std::optional<std::int64_t> days(const connect::value& stored) const;
  /// The value of a date, time or timestamp column, as a `cursor` gives it.
  [[nodiscard]] std::optional<connect::value> read(const connect::value& stored, column_type as) const;

  /// Of text without an offset.
  time_zone zone;
  std::int64_t unit_ms = 1;
  /// The URL names no unit, so an integer may be the seconds of `unixepoch()`.
  bool detects_seconds = false;
  bool writes_text = false;
  char separator = ' ';
  int text_digits = 3;
};

/// `database::fit`.
[[nodiscard]] result<connect::value> fit_sqlite(const sqlite_times& times, const connect::value& one,
                                                const column& into, bool may_round);

}  // namespace moldau::connectors::sql
