#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/formats.hpp"
#include "core/schema/limits.hpp"
#include "core/values/java_text.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::schema {

using connect::schema_type;
using connect::value;
using connect::value_kind;

value_kind kind_of_values(const connect::schema& shape) {
  const schema_type base = shape.type();
  if (base == schema_type::bytes && shape.name() == connect::decimal_name) return value_kind::decimal;
  if (base == schema_type::int32 && shape.name() == connect::date_name) return value_kind::date;
  if (base == schema_type::int32 && shape.name() == connect::time_name) return value_kind::time;
  if (base == schema_type::int64 && shape.name() == connect::timestamp_name) return value_kind::timestamp;
  return static_cast<value_kind>(base);
}

result<connect::schema> checked_shape(const connect::schema_parts& parts) {
  connect::schema out(parts);
  if (out.name() == connect::decimal_name) {
    const auto scale = connect::detail::parse<std::int32_t>(out.parameter("scale").value_or("0"));
    if (!scale || std::abs(std::int64_t{*scale}) > connect::decimal_digits_max) {
      return invalid_schema("a decimal's scale is invalid");
    }
  }
  return out;
}

result<value> integer_as(value_kind kind, std::int64_t number) {
  if (kind == value_kind::int64) return value(number);
  if (kind == value_kind::timestamp) return value::timestamp(number);
  if (kind == value_kind::int8 && std::in_range<std::int8_t>(number)) return value(static_cast<std::int8_t>(number));
  if (kind == value_kind::int16 && std::in_range<std::int16_t>(number)) return value(static_cast<std::int16_t>(number));
  if (std::in_range<std::int32_t>(number)) {
    const auto narrow = static_cast<std::int32_t>(number);
    if (kind == value_kind::int32) return value(narrow);
    if (kind == value_kind::date) return value::date(narrow);
    if (kind == value_kind::time) return value::time(narrow);
  }
  return invalid_data("a number is outside the range of its type");
}

result<value> rescaled(const value& decimal, std::int32_t scale) {
  if (decimal.scale() == scale) return decimal;
  constexpr std::size_t bytes_max = 4096;
  if (decimal.bytes().size() <= bytes_max) {
    if (auto exact = connect::parse_decimal(values::java_decimal(decimal), scale)) return exact;
  }
  return invalid_data(fmt::format("a decimal doesn't fit the scale {}", scale));
}

bool is_open_shape(const connect::schema& shape) {
  if (!shape) return true;
  if (shape.type() == schema_type::array || shape.type() == schema_type::map) return is_open_shape(shape.items());
  for (std::size_t i = 0; i < shape.field_count(); ++i) {
    if (is_open_shape(shape.field_type(i))) return true;
  }
  return false;
}

value parameters_json(const connect::schema& shape) {
  json_members out;
  for (const auto& each : shape.parameters()) {
    out.emplace_back(connect::detail::view(each.name), connect::detail::view(each.value));
  }
  return value::map(out);
}

void read_parameters(const value& json, connect::schema_parts& into) {
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    into.parameters.emplace_back(json.map_key(i).text(), values::java_text(json.map_value(i)));
  }
}

std::unexpected<error> too_complex_for_connect() {
  return invalid_schema(
      fmt::format("Connect can't hold this schema: it is recursive, deeper than {} levels, or has more "
                  "than {} types",
                  data_depth_max, connect_types_max));
}

}  // namespace moldau::schema
