#include "core/values/numbers.hpp"

#include <fmt/format.h>

#include <cmath>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "core/values/java_text.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::values {

using connect::bad_data;
using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

std::unexpected<error> out_of_range(std::string_view number, schema_type to) {
  constexpr std::string_view names[] = {"int8", "int16", "int32", "int64", "float32", "float64"};
  return bad_data(fmt::format("Value ({}) was out of range for {}", number.substr(0, 100),
                              names[std::to_underlying(to) - std::to_underlying(schema_type::int8)]));
}

bool is_float(const value& number) {
  return number.kind() == value_kind::float32 || number.kind() == value_kind::float64;
}

std::optional<std::int64_t> whole_part(const value& number) {
  if (number.kind() == value_kind::decimal) {
    const std::string text = connect::decimal_text(number);
    return connect::detail::parse<std::int64_t>(std::string_view(text).substr(0, text.find('.')));
  }
  if (!is_float(number)) return number.integer();
  if (number.number() >= -0x1p63 && number.number() < 0x1p63) return static_cast<std::int64_t>(number.number());
  return std::nullopt;
}

std::optional<value> narrow_integer(std::int64_t number, schema_type to) {
  if (to == schema_type::int64) return value(number);
  if (to == schema_type::int32 && std::in_range<std::int32_t>(number)) return value(static_cast<std::int32_t>(number));
  if (to == schema_type::int16 && std::in_range<std::int16_t>(number)) return value(static_cast<std::int16_t>(number));
  if (to == schema_type::int8 && std::in_range<std::int8_t>(number)) return value(static_cast<std::int8_t>(number));
  return std::nullopt;
}

result<value> parse_float(std::string_view text, schema_type to) {
  std::string bare(connect::detail::trim(text));
  const std::string_view body = std::string_view(bare).substr(bare.starts_with('-') || bare.starts_with('+') ? 1 : 0);
  const bool is_special = body == "NaN" || body == "Infinity";
  const bool begins_as_number = body.find_first_of("0123456789.") == 0;
  if (begins_as_number && std::string_view("fFdD").contains(bare.back())) bare.pop_back();
  char* end = nullptr;
  const value number =
      to == schema_type::float32 ? value(std::strtof(bare.c_str(), &end)) : value(std::strtod(bare.c_str(), &end));
  const bool is_bare_hex =
      bare.find_first_of("xX") != std::string::npos && bare.find_first_of("pP") == std::string::npos;
  if ((!is_special && !begins_as_number) || is_bare_hex || end != bare.c_str() + bare.size()) {
    return bad_data(fmt::format("'{}' isn't a number", text.substr(0, 100)));
  }
  if (!is_special && std::isinf(number.number())) return out_of_range(text, to);
  return number;
}

}  // namespace

result<value> convert_number(const value& number, schema_type to) {
  if (to != schema_type::float32 && to != schema_type::float64) {
    const auto whole = whole_part(number);
    if (auto narrowed = whole ? narrow_integer(*whole, to) : std::nullopt) return *std::move(narrowed);
    return out_of_range(java_text(number), to);
  }
  if (number.kind() == value_kind::decimal) return parse_float(java_decimal(number), to);
  if (to == schema_type::float64) return value(number.number());
  const auto narrowed = is_float(number) ? static_cast<float>(number.number()) : static_cast<float>(number.integer());
  if (std::isinf(narrowed) && !std::isinf(number.number())) return out_of_range(java_text(number), to);
  return value(narrowed);
}

result<value> parse_number(std::string_view text, schema_type to) {
  if (to == schema_type::float32 || to == schema_type::float64) return parse_float(text, to);
  const std::string_view signed_digits = connect::detail::trim(text);
  const std::string_view digits = signed_digits.substr(signed_digits.find_first_of("+-") == 0 ? 1 : 0);
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string_view::npos) {
    return bad_data(fmt::format("'{}' isn't a whole number", text.substr(0, 100)));
  }
  const auto whole = connect::detail::parse<std::int64_t>(signed_digits);
  if (auto narrowed = whole ? narrow_integer(*whole, to) : std::nullopt) return *std::move(narrowed);
  return out_of_range(text, to);
}

bool is_below_one(const value& number) {
  return std::isnan(number.number()) || whole_part(number) == 0;
}

bool has_fraction(const value& decimal) {
  const std::string text = connect::decimal_text(decimal);
  return text.find_first_not_of(".0", text.find('.')) != std::string::npos;
}

}  // namespace moldau::values
