#include "sql/sink/column_widening.hpp"

#include <algorithm>
#include <cstdint>

#include "core/values/marked_times.hpp"
#include "sql/dialects/type_names.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// The most digits of an integer column; 0 for other columns.
std::int32_t integer_digits(column_type type) {
  switch (type) {
    case column_type::int8:
      return 3;
    case column_type::int16:
      return 5;
    case column_type::int32:
      return 10;
    case column_type::int64:
      return 19;
    default:
      return 0;
  }
}

std::string wider_number_type(const database& to, const column& into, const layout_field& from) {
  using origin = layout_field::origin;
  const schema& field = from.type;
  const bool is_integer = integer_digits(into.type) > 0;
  if (is_integer && field.name().empty()) {
    // Without a schema, every whole number is an int64.
    if (from.is_json_member || (from.from != origin::value_field && from.from != origin::key_field)) return {};
    // A schema that is inferred from each document has an integer for 10, and a double for 10.5.
    if (field.type() == schema_type::float64) return to.any_number_type();
    // Sources send a TINYINT as an int16, so that type proves no change.
    const bool is_wider = (field.type() == schema_type::int64 && into.type < column_type::int64) ||
                          (field.type() == schema_type::int32 && into.type < column_type::int32);
    return is_wider ? to.type_for(field, false) : "";
  }
  const std::int32_t precision = decimal_precision(field);
  // Avro needs a precision, and converters write 64 for a decimal without one.
  if (precision == 0 || precision == 64) return {};
  if (is_integer ? field.scale() <= 0 : into.type != column_type::numeric || into.precision == 0) return {};
  const std::int32_t old_digits = is_integer ? integer_digits(into.type) : into.precision;
  const std::int32_t old_scale = is_integer ? 0 : into.scale;
  const std::int32_t scale = std::max(old_scale, field.scale());
  const std::int32_t digits = std::max(old_digits - old_scale, precision - field.scale()) + scale;
  if (digits == old_digits) return {};
  return to.source_type_for(schema::decimal(scale).parameter("connect.decimal.precision", std::to_string(digits)));
}

/// By its form alone: "2024-02-29", "2024-02-29T23:30:15.5", or the same with "Z" or "+01:00".
values::logical_kind apparent_time_kind(std::string_view text) {
  constexpr std::size_t date_size = 10;
  constexpr std::size_t seconds_end = 19;
  if (text.size() < date_size || text[4] != '-' || text.starts_with("0000")) return values::logical_kind::none;
  if (text.size() == date_size) return values::logical_kind::date;
  if (text.size() < seconds_end || text[13] != ':' || text[16] != ':') return values::logical_kind::none;
  const bool has_zone = text.find_first_of("Z+-", seconds_end) != std::string_view::npos;
  return has_zone ? values::logical_kind::instant : values::logical_kind::local_timestamp;
}

}  // namespace

std::string wider_column_type(const database& to, const column& into, const layout_field& from) {
  if (from.is_long_time) return into.declared == "time" ? "interval" : "";
  return wider_number_type(to, into, from);
}

std::string fraction_column_type(const database& to, const column& into, const layout_field& from) {
  const bool is_integer = integer_digits(into.type) > 0;
  if (!is_integer && (into.type != column_type::numeric || into.precision == 0)) return {};
  const std::int32_t scale = is_integer ? 0 : into.scale;
  // MySQL's type for any number has 30 digits after the point.
  if (from.type.type() == schema_type::float64) return scale < 30 ? to.any_number_type() : "";
  if (from.type.name() != decimal_name || from.type.scale() <= scale) return {};
  // MySQL's widest decimal has no room for one more digit.
  const std::string exact = wider_number_type(to, into, from);
  return exact.empty() ? to.type_for(schema::decimal(from.type.scale()), false) : exact;
}

schema infer_time_type(const value& text) {
  const values::logical_kind kind = apparent_time_kind(text.text());
  if (kind == values::logical_kind::none) return {};
  std::string iso(text.text());
  if (kind != values::logical_kind::date && iso[10] == ' ') iso[10] = 'T';
  return values::marked_time_type(values::mark_time(kind, value(iso)));
}

bool has_type_of_text(const column& into, const value& text) {
  const values::logical_kind kind = values::logical_type_of(infer_time_type(text)).kind;
  if (into.type == column_type::date) return kind == values::logical_kind::date;
  return kind == (into.has_zone ? values::logical_kind::instant : values::logical_kind::local_timestamp);
}

}  // namespace moldau::connectors::sql
