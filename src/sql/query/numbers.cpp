#include "sql/query/numbers.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <limits>

#include "moldau/connect/decimal.hpp"

namespace moldau::sql {
namespace {

std::string significant_digits(std::string_view text) {
  std::string out;
  for (const char letter : text.substr(0, text.find_first_of("eE"))) {
    if (letter >= (out.empty() ? '1' : '0')) out += letter;
  }
  out.erase(out.find_last_not_of('0') + 1);
  return out;
}

}  // namespace

std::string number_text(const connect::value& number) {
  using enum connect::value_kind;
  if (number.kind() >= int8 && number.kind() <= int64) return std::to_string(number.integer());
  if (number.kind() != float32 && number.kind() != float64) return connect::decimal_text(number);
  return std::isfinite(number.number()) ? fmt::to_string(number.number()) : "";
}

std::optional<int128> to_unscaled(std::string_view text, int precision, int scale) {
  int128 number = 0;
  std::int64_t digits = 0;
  // Trailing zeros are only counted, so that any number of them fits.
  std::int64_t zeros = 0;
  std::int64_t shift = scale;
  bool is_fraction = false;
  for (std::size_t i = text.starts_with('-') ? 1 : 0; i < text.size(); ++i) {
    if (text[i] == 'e' || text[i] == 'E') {
      std::int32_t exponent = 0;
      const char* const first = text.data() + i + (text[i + 1] == '+' ? 2 : 1);
      if (std::from_chars(first, text.data() + text.size(), exponent).ec != std::errc()) return std::nullopt;
      shift += exponent;
      break;
    }
    if (is_fraction) --shift;
    if (text[i] == '.') {
      is_fraction = true;
    } else if (text[i] != '0') {
      digits += zeros + 1;
      if (digits > precision) return std::nullopt;
      for (; zeros > 0; --zeros) number *= 10;
      number = (number * 10) + (text[i] - '0');
    } else if (digits > 0) {
      ++zeros;
    }
  }
  if (digits == 0) return 0;
  shift += zeros;
  if (shift < 0 || digits + shift > precision) return std::nullopt;
  for (; shift > 0; --shift) number *= 10;
  return text.starts_with('-') ? -number : number;
}

std::optional<double> to_exact_double(std::string_view text) {
  using limits = std::numeric_limits<double>;
  double number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  if (text.size() <= limits::digits10) return number;
  const std::string digits = significant_digits(text);
  if (digits.size() > limits::max_digits10) return std::nullopt;
  // Most programs print the shortest digits, and others a fixed number of them.
  if (digits == significant_digits(fmt::to_string(number))) return number;
  if (digits == significant_digits(fmt::format("{:.{}g}", number, digits.size()))) return number;
  return std::nullopt;
}

}  // namespace moldau::sql
