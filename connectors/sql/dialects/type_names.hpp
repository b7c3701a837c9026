#pragma once

#include <cstdint>
#include <string>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::sql {

/// A parameter that marks a time or timestamp schema whose values have microseconds.
inline constexpr std::string_view microseconds_parameter = "moldau.microseconds";
/// A parameter that marks a timestamp schema whose column should store instants.
inline constexpr std::string_view zoned_parameter = "moldau.zoned";

/// The digits of a decimal's schema. 0 if it states none, or none that fit its scale.
[[nodiscard]] inline std::int32_t decimal_precision(const connect::schema& type) {
  if (type.name() != connect::decimal_name || type.scale() < 0) return 0;
  const auto digits = connect::detail::parse<std::int32_t>(type.parameter("connect.decimal.precision").value_or(""));
  return digits && *digits >= type.scale() ? *digits : 0;
}

[[nodiscard]] inline std::string decimal_type(std::int32_t precision, std::int32_t scale) {
  return "DECIMAL(" + std::to_string(precision) + "," + std::to_string(scale) + ")";
}

/// What a database calls the types of the columns that the sink makes.
struct type_names {
  const char* date;
  const char* time;
  const char* timestamp;
  const char* boolean;
  const char* int8;
  const char* int16;
  const char* int32;
  const char* int64;
  const char* float32;
  const char* float64;
  const char* text;
  const char* bytes;
  /// For arrays, maps and structures, which are written as JSON.
  const char* nested;

  /// Empty for decimals, whose type depends on their scale.
  [[nodiscard]] std::string of(const connect::schema& values) const {
    const std::string_view name = values.name();
    if (name == connect::date_name) return date;
    if (name == connect::time_name) return time;
    if (name == connect::timestamp_name) return timestamp;
    if (name == connect::decimal_name) return {};
    switch (values.type()) {
      case connect::schema_type::boolean:
        return boolean;
      case connect::schema_type::int8:
        return int8;
      case connect::schema_type::int16:
        return int16;
      case connect::schema_type::int32:
        return int32;
      case connect::schema_type::int64:
        return int64;
      case connect::schema_type::float32:
        return float32;
      case connect::schema_type::float64:
        return float64;
      case connect::schema_type::string:
        return text;
      case connect::schema_type::bytes:
        return bytes;
      default:
        return nested;
    }
  }
};

}  // namespace moldau::connectors::sql
