#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/query/column.hpp"
#include "sql/query/typed_engine.hpp"

/// Cells of the row format as JSON, and the parts that PostgreSQL's text has in common with it.
namespace moldau::serve {

using sql::cell_content;
using sql::result_field;
using sql::result_kind;

inline constexpr std::int64_t second_us = 1'000'000;
inline constexpr std::int64_t day_us = 86'400 * second_us;

struct interval_cell {
  std::int32_t months = 0;
  std::int32_t days = 0;
  std::int64_t microseconds = 0;
};

/// The field that a query gives for this column.
[[nodiscard]] result_field to_field(const sql::column& from);
/// The type in DuckDB's syntax.
[[nodiscard]] std::string type_name(const result_field& of);

/// A signed number of any width.
[[nodiscard]] __int128_t read_number(std::string_view cell);
/// 1 or -1 for the infinities of a date or a timestamp, and otherwise 0.
[[nodiscard]] int read_infinity(std::string_view cell);

void append_integer(std::string& to, std::int64_t number);
void append_decimal(std::string& to, __int128_t unscaled, int scale);
/// The shortest text that gives the same number, as PostgreSQL writes it. The cell has four or eight bytes.
void append_float(std::string& to, std::string_view cell);
void append_uuid(std::string& to, std::string_view cell);
/// Returns whether the day is before the common era, so that " BC" must end the value.
bool append_date(std::string& to, std::int64_t days);
/// `12:30:00.5`. The hours may exceed a day.
void append_clock(std::string& to, std::uint64_t count, bool has_nanoseconds = false);
/// `1 year 2 mons 3 days 04:05:06`
void append_interval(std::string& to, const interval_cell& from);

/// The JSON has no line break.
void append_json_cell(std::string& to, const result_field& type, cell_content cell);
/// An object with a member for each of the row's cells.
void append_json_row(std::string& to, std::span<const result_field> fields, std::string_view cells);
/// `[{"name":"city","type":"VARCHAR"}]`
void append_json_columns(std::string& to, std::span<const result_field> fields);

}  // namespace moldau::serve
