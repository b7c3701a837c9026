#include "numbers.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::value;
using connect::value_kind;

/// Longer numbers fit no column, and converting them takes quadratic time.
constexpr int digits_max = 1000;

template <typename Float>
std::string shortest_text(Float number) {
  std::array<char, 40> text{};
  return {text.data(), std::to_chars(text.begin(), text.end(), number, std::chars_format::scientific).ptr};
}

/// Empty if `from` can't be a number.
std::string number_text(const value& from) {
  switch (from.kind()) {
    case value_kind::float32:
      return shortest_text(static_cast<float>(from.number()));
    case value_kind::float64:
      return values::has_notation(from) ? values::written_text(from) : shortest_text(from.number());
    case value_kind::decimal:
      if (from.bytes().size() > digits_max || std::abs(std::int64_t{from.scale()}) > digits_max) return {};
      return connect::decimal_text(from);
    case value_kind::string: {
      const std::string_view text = from.text();
      const std::size_t exponent = text.find_first_of("eE");
      const bool has_long_exponent = exponent != std::string_view::npos && text.size() - exponent > 5;
      return text.size() > digits_max || has_long_exponent ? "" : std::string(text);
    }
    default:
      return is_whole_number(from) ? std::to_string(from.integer()) : "";
  }
}

bool is_same_number(std::string_view left, std::string_view right) {
  const auto first = connect::parse_decimal(left);
  const auto second = connect::parse_decimal(right);
  if (!first || !second) return false;
  const std::int32_t scale = std::max(first->scale(), second->scale());
  const auto scaled_first = connect::parse_decimal(left, scale);
  const auto scaled_second = connect::parse_decimal(right, scale);
  return scaled_first && scaled_second && *scaled_first == *scaled_second;
}

bool is_negative(bytes_view number) {
  return !number.empty() && std::to_integer<unsigned>(number[0]) >= 128;
}

std::optional<std::int64_t> to_int64(bytes_view number) {
  if (number.size() > 8) return std::nullopt;
  std::uint64_t bits = is_negative(number) ? ~std::uint64_t{0} : 0;
  for (const std::byte one : number) bits = (bits << 8U) | std::to_integer<std::uint64_t>(one);
  return static_cast<std::int64_t>(bits);
}

bool fits(const column_type& type, std::int64_t number) {
  if (type.kind == type_kind::decimal) {
    if (type.precision > 18) return true;
    std::int64_t limit = 1;
    for (int i = 0; i < type.precision; ++i) limit *= 10;
    return number > -limit && number < limit;
  }
  if (type.size >= 8) return type.is_signed || number >= 0;
  const std::int64_t count = std::int64_t{1} << (type.size * 8);
  return type.is_signed ? number >= -count / 2 && number < count / 2 : number >= 0 && number < count;
}

bool append_big_number(std::string& to, const column_type& type, const value& from) {
  const auto scaled = connect::parse_decimal(number_text(from), type.scale);
  if (!scaled) return false;
  bytes_view number = scaled->bytes();
  const bool has_sign = is_negative(number);
  if (type.kind == type_kind::decimal &&
      std::cmp_greater(connect::detail::digits_of(number, has_sign).size(), type.precision)) {
    return false;
  }
  if (!type.is_signed && has_sign) return false;
  if (!type.is_signed && number[0] == std::byte{0}) number = number.subspan(1);
  if (number.size() > type.size) return false;
  for (std::size_t i = number.size(); i-- > 0;) to.push_back(static_cast<char>(number[i]));
  to.append(type.size - number.size(), has_sign ? '\xff' : '\0');
  return true;
}

template <typename Float>
std::optional<Float> to_float(const value& from) {
  if (from.kind() == value_kind::float32 || from.kind() == value_kind::float64) {
    const auto number = static_cast<Float>(from.number());
    if (static_cast<double>(number) == from.number() || std::isnan(number)) return number;
  }
  if (is_whole_number(from)) {
    const auto number = static_cast<Float>(from.integer());
    const bool is_exact = static_cast<double>(number) < 0x1p63 && static_cast<std::int64_t>(number) == from.integer();
    return is_exact ? std::optional(number) : std::nullopt;
  }
  const std::string text = from.kind() == value_kind::float64 ? shortest_text(from.number()) : number_text(from);
  const auto number = connect::detail::parse<Float>(text);
  if (!number || !std::isfinite(*number)) return number;
  return is_same_number(text, shortest_text(*number)) ? number : std::nullopt;
}

}  // namespace

void append_fixed(std::string& to, std::int64_t number, std::size_t size) {
  static_assert(std::endian::native == std::endian::little);
  to.append(reinterpret_cast<const char*>(&number), std::min<std::size_t>(size, 8));
  if (size > 8) to.append(size - 8, number < 0 ? '\xff' : '\0');
}

bool is_whole_number(const value& from) {
  return from.kind() >= value_kind::int8 && from.kind() <= value_kind::int64;
}

std::optional<std::int64_t> scaled_integer(const value& from, int scale) {
  if (is_whole_number(from)) {
    std::int64_t number = from.integer();
    for (int i = 0; i < scale; ++i) {
      if (__builtin_mul_overflow(number, 10, &number)) return std::nullopt;
    }
    return number;
  }
  if (from.kind() == value_kind::decimal && from.scale() == scale) {
    if (const auto number = to_int64(from.bytes())) return number;
  }
  const auto scaled = connect::parse_decimal(number_text(from), scale);
  return scaled ? to_int64(scaled->bytes()) : std::nullopt;
}

bool append_exact_number(std::string& to, const column_type& type, const value& from) {
  const bool counts_units = from.kind() == value_kind::boolean || from.kind() == value_kind::date ||
                            from.kind() == value_kind::time || from.kind() == value_kind::timestamp;
  const auto number =
      counts_units && type.kind == type_kind::integer ? from.integer() : scaled_integer(from, type.scale);
  if (!number) return append_big_number(to, type, from);
  if (!fits(type, *number)) return false;
  append_fixed(to, *number, type.size);
  return true;
}

bool append_float(std::string& to, std::size_t size, const value& from) {
  if (size == 4) {
    const auto number = to_float<float>(from);
    if (number) append_fixed(to, std::bit_cast<std::int32_t>(*number), size);
    return number.has_value();
  }
  const auto number = to_float<double>(from);
  if (number) append_fixed(to, std::bit_cast<std::int64_t>(*number), size);
  return number.has_value();
}

}  // namespace moldau::connectors::clickhouse
