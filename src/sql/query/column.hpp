#pragma once

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/transform.hpp"
#include "sql/query/names.hpp"
#include "sql/query/text_census.hpp"

namespace moldau::sql {

enum class type_kind : std::uint8_t {
  boolean,
  integer,
  float32,
  float64,
  text,
  json,
  bytes,
  date,
  time,
  time_ns,
  timestamp,
  timestamp_ns,
  instant,
  interval,
  decimal,
  list,
  map,
  structure,
  instant_ns,
};

/// From this precision on, DuckDB stores 128 bits.
inline constexpr int decimal_precision_min = 19;
inline constexpr int decimal_precision_max = 38;
inline constexpr std::string_view header_type_name = "HEADER";

/// Whether a captured table's next event should have a column.
enum class column_presence : std::uint8_t {
  /// The records are no table's rows, or the column comes and goes, as in a topic that has several tables.
  unknown,
  present,
  lost,
};

/// The migrations that a column of a captured table has gone through. See table_versions.hpp.
struct column_history {
  /// The column's other names in the records. A row that lacks its field has the value under one of these.
  std::vector<std::string> other_fields = {};
  /// The columns that may be this one under another name. The records don't tell.
  std::vector<std::string> possible_names = {};
  bool was_dropped = false;
  /// Set if the table has got another column of that name since. Later records have the new column's values.
  std::optional<std::int64_t> reused_after_ms = {};
  column_presence presence = column_presence::unknown;
  /// Whether a sampled event lacks it under all its names.
  bool is_partial = false;
};

/// A table's column, or a part of a nested one.
struct column {
  std::string name = {};
  type_kind kind = type_kind::text;
  /// Of a decimal. The precision is always above 18, so DuckDB stores 128 bits.
  int precision = 0;
  int scale = 0;
  /// A structure's fields, a list's item, or a map's key and value.
  std::vector<column> children = {};
  /// The name in the records. It differs from `name` where SQL would confuse two names.
  std::string field = {};
  /// For records whose version of the schema lacks the field, unless a `records::schema_history` resolves them.
  connect::typed_value default_value = {};
  /// Of a captured table: the column has a default or forbids null, so older rows may have got a value without an
  /// event.
  bool may_be_backfilled = false;
  /// Of bytes: they also work as text.
  bool is_header = false;
  /// Of text, and of JSON that mixes text with numbers or booleans.
  text_content content = text_content::unknown;
  /// Of text and JSON whose sampled values are all plain numbers: the most digits after the point.
  std::optional<int> number_scale = {};
  /// The query has chosen the type. Values are converted to it, and a structure ignores other fields.
  bool is_declared = false;
  column_history history = {};
};

/// The type in DuckDB's syntax.
[[nodiscard]] inline std::string type_text(const column& of) {
  static constexpr std::array names = {"BOOLEAN",   "BIGINT",       "FLOAT",       "DOUBLE",  "VARCHAR",
                                       "JSON",      "BLOB",         "DATE",        "TIME",    "TIME_NS",
                                       "TIMESTAMP", "TIMESTAMP_NS", "TIMESTAMPTZ", "INTERVAL"};
  static_assert(names.size() == static_cast<std::size_t>(type_kind::decimal));
  switch (of.kind) {
    case type_kind::decimal:
      return fmt::format("DECIMAL({},{})", of.precision, of.scale);
    case type_kind::instant_ns:
      return "TIMESTAMPTZ_NS";
    case type_kind::bytes:
      return std::string(of.is_header ? header_type_name : "BLOB");
    case type_kind::list:
      return type_text(of.children[0]) + "[]";
    case type_kind::map:
      return fmt::format("MAP({}, {})", type_text(of.children[0]), type_text(of.children[1]));
    case type_kind::structure: {
      std::string fields;
      for (const column& child : of.children)
        fields += fmt::format(", {} {}", quote_name(child.name), type_text(child));
      return fmt::format("STRUCT({})", fields.substr(2));
    }
    default:
      return names.at(static_cast<std::size_t>(of.kind));
  }
}

}  // namespace moldau::sql
