#include "core/values/java_text.hpp"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "core/values/calendar.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::values {
namespace {

using connect::value;
using connect::value_kind;

template <typename Number>
std::string java_floating(Number number) {
  if (std::isnan(number)) return "NaN";
  if (std::isinf(number)) return number < 0 ? "-Infinity" : "Infinity";
  const Number size = std::abs(number);
  const bool has_exponent = size != 0 && (size < Number(1e-3) || size >= Number(1e7));
  std::array<char, 64> buffer{};
  char* const first = buffer.data();
  char* const last = first + buffer.size();
  const auto format = has_exponent ? std::chars_format::scientific : std::chars_format::fixed;
  std::string text(first, std::to_chars(first, last, number, format).ptr);
  if (!has_exponent) return text.contains('.') ? text : text + ".0";
  // Java prints at least two digits, and picks the closest ones: 4.9E-324, not 5.0E-324.
  if (!text.contains('.')) text.assign(first, std::to_chars(first, last, number, format, 1).ptr);
  const std::size_t exponent = text.find('e');
  return fmt::format("{}E{}", text.substr(0, exponent), std::strtol(text.c_str() + exponent + 1, nullptr, 10));
}

/// `java.util.Date.toString`: "Thu Jan 01 00:00:00 UTC 1970".
std::string java_date(std::int64_t ms) {
  constexpr std::string_view weekdays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  constexpr std::string_view months[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                         "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const std::int64_t days = floor_div(ms, ms_per_day);
  const std::int64_t seconds = floor_mod(ms, ms_per_day) / 1000;
  const civil_date date = to_civil(days, calendar::java_util);
  return fmt::format("{} {} {:02} {:02}:{:02}:{:02} UTC {}", weekdays[weekday_of(days)], months[date.month - 1],
                     date.day, seconds / 3600, seconds / 60 % 60, seconds % 60,
                     date.year > 0 ? date.year : 1 - date.year);
}

void append_structure_text(std::string& to, const value& from) {
  to += "Struct{";
  bool is_first = true;
  for (std::size_t i = 0; i < from.items().size(); ++i) {
    if (from.items()[i].is_null()) continue;
    if (!std::exchange(is_first, false)) to += ',';
    to += from.type().field_name(i);
    to += '=';
    append_java_text(to, from.items()[i]);
  }
  to += '}';
}

}  // namespace

std::string java_double(double number) {
  return java_floating(number);
}

std::string java_float(float number) {
  return java_floating(number);
}

std::string java_decimal(const value& number) {
  std::string digits = connect::decimal_text(value::decimal(number.bytes(), 0));
  const bool is_negative = digits.starts_with('-');
  if (is_negative) digits.erase(0, 1);
  const std::int64_t exponent = static_cast<std::int64_t>(digits.size()) - 1 - number.scale();
  if (number.scale() >= 0 && exponent >= -6) return connect::decimal_text(number);
  if (digits.size() > 1) digits.insert(1, ".");
  return fmt::format("{}{}E{:+}", is_negative ? "-" : "", digits, exponent);
}

void append_java_text(std::string& to, const value& from) {
  switch (from.kind()) {
    case value_kind::null:
    case value_kind::schema:
      to += "null";
      return;
    case value_kind::boolean:
      to += from.boolean() ? "true" : "false";
      return;
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::int64:
      to += std::to_string(from.integer());
      return;
    case value_kind::float32:
      to += java_float(static_cast<float>(from.number()));
      return;
    case value_kind::float64:
      to += has_notation(from) ? written_text(from) : java_double(from.number());
      return;
    case value_kind::string:
    case value_kind::bytes:
      to += as_text(from.bytes());
      return;
    case value_kind::decimal:
      to += has_notation(from) ? written_text(from) : java_decimal(from);
      return;
    case value_kind::date:
      to += java_date(from.integer() * ms_per_day);
      return;
    case value_kind::time:
    case value_kind::timestamp:
      to += java_date(from.integer());
      return;
    case value_kind::structure:
      append_structure_text(to, from);
      return;
    case value_kind::array:
      to += '[';
      for (std::size_t i = 0; i < from.items().size(); ++i) {
        if (i > 0) to += ", ";
        append_java_text(to, from.items()[i]);
      }
      to += ']';
      return;
    case value_kind::map:
      to += '{';
      for (std::size_t i = 0; i < from.map_size(); ++i) {
        if (i > 0) to += ", ";
        append_java_text(to, from.map_key(i));
        to += '=';
        append_java_text(to, from.map_value(i));
      }
      to += '}';
      return;
  }
}

std::string java_text(const value& from) {
  std::string out;
  append_java_text(out, from);
  return out;
}

}  // namespace moldau::values
