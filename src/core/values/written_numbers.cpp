#include "core/values/written_numbers.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <utility>

#include "moldau/connect/decimal.hpp"

namespace moldau::values {
namespace {

using connect::value;
using connect::value_kind;

constexpr std::string_view exponent_letters = " eE";
constexpr std::string_view exponent_signs = " +-";
constexpr std::size_t exponent_digits_max = 4;

/// The reserved bytes of a value. The first is never zero.
struct number_notation {
  std::uint8_t is_set : 1 = 1;
  /// Positions in `exponent_letters` and `exponent_signs`; 0 for none.
  std::uint8_t letter : 2 = 0;
  std::uint8_t sign : 2 = 0;
  /// The exponent's digits after its first, with leading zeros.
  std::uint8_t more_exponent_digits : 2 = 0;
  /// The text has more of a float's exact digits than its shortest form: 0.10000000000000001.
  std::uint8_t has_exact_digits : 1 = 0;
  std::uint8_t fraction_digits = 0;
  /// With an exponent: the power of ten of the first digit that isn't zero, before the exponent applies.
  std::int8_t mantissa_power = 0;
};
static_assert(sizeof(number_notation) == sizeof(connect::abi::value::reserved));

struct decimal_digits {
  bool is_negative = false;
  /// Empty for zero.
  std::string digits = {};
  /// The power of ten of the first digit.
  std::int64_t power = 0;
};

/// Without `precision`, the shortest digits.
decimal_digits digits_of_float(double number, std::optional<int> precision = {}) {
  decimal_digits out{.is_negative = std::signbit(number)};
  if (number == 0 || !std::isfinite(number)) return out;
  // A notation has at most 309 digits before the point and 255 after it.
  std::array<char, 640> buffer;  // NOLINT(cppcoreguidelines-pro-type-member-init): only the written part is read
  char* const first = buffer.data();
  char* const last = first + buffer.size();
  constexpr auto format = std::chars_format::scientific;
  const std::string_view text(first, precision ? std::to_chars(first, last, std::abs(number), format, *precision).ptr
                                               : std::to_chars(first, last, std::abs(number), format).ptr);
  const std::size_t letter = text.find('e');
  out.digits = text.substr(0, letter);
  std::erase(out.digits, '.');
  out.power = connect::detail::parse<std::int32_t>(text.substr(letter + 2)).value_or(0);
  if (text[letter + 1] == '-') out.power = -out.power;
  return out;
}

decimal_digits digits_of_number(const value& number) {
  if (number.kind() == value_kind::float64) return digits_of_float(number.number());
  // The only whole number with a notation is -0.
  if (number.kind() != value_kind::decimal) return {.is_negative = true};
  const bool is_negative = !number.bytes().empty() && std::to_integer<unsigned>(number.bytes()[0]) >= 128;
  std::string digits = connect::detail::digits_of(number.bytes(), is_negative);
  if (digits == "0") return {};
  const std::int64_t power = std::ssize(digits) - 1 - number.scale();
  return {is_negative, std::move(digits), power};
}

/// The short way for the usual number, such as 2.50. Nothing if its shortest digits don't fit that many.
std::optional<std::string> plain_text_of_float(double number, std::size_t fraction_digits) {
  // Beyond this, the fixed format has exact digits where the shortest form has zeros.
  constexpr double exact_max = 1e15;
  if (!(std::abs(number) < exact_max)) return std::nullopt;
  std::array<char, 32> buffer;  // NOLINT(cppcoreguidelines-pro-type-member-init): only the written part is read
  const auto [end, failure] =
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), number, std::chars_format::fixed);
  if (failure != std::errc()) return std::nullopt;
  const std::string_view text(buffer.data(), end);
  const std::size_t present = text.size() - std::min(text.find('.'), text.size() - 1) - 1;
  if (present > fraction_digits) return std::nullopt;
  std::string out(text);
  if (present == 0 && fraction_digits > 0) out.push_back('.');
  for (std::size_t i = present; i < fraction_digits; ++i) out.push_back('0');
  return out;
}

value attach_notation(const value& number, number_notation notation) {
  connect::abi::value raw = number.share();
  std::memcpy(&raw.reserved, &notation, sizeof notation);
  return value(raw);
}

}  // namespace

std::string written_text(const value& number) {
  const auto notation = std::bit_cast<number_notation>(number.raw().reserved);
  if (notation.letter == 0 && notation.has_exact_digits == 0 && number.kind() == value_kind::float64) {
    if (auto plain = plain_text_of_float(number.number(), notation.fraction_digits)) return *std::move(plain);
  }
  decimal_digits from = digits_of_number(number);
  const std::int64_t exponent = notation.letter == 0 ? 0 : from.power - notation.mantissa_power;
  if (notation.has_exact_digits != 0) {
    const std::int64_t precision = from.power - exponent + notation.fraction_digits;
    from = digits_of_float(number.number(), static_cast<int>(std::max<std::int64_t>(precision, 0)));
  }
  const std::int64_t first = from.digits.empty() ? 0 : from.power - exponent;
  std::string out = from.is_negative ? "-" : "";
  for (std::int64_t power = std::max<std::int64_t>(first, 0); power >= -notation.fraction_digits; --power) {
    if (power == -1) out.push_back('.');
    const std::int64_t at = first - power;
    out.push_back(at >= 0 && at < std::ssize(from.digits) ? from.digits[static_cast<std::size_t>(at)] : '0');
  }
  if (notation.letter == 0) return out;
  out.push_back(exponent_letters[notation.letter]);
  if (notation.sign != 0) out.push_back(exponent_signs[notation.sign]);
  const std::string digits = std::to_string(std::abs(exponent));
  const std::size_t width = notation.more_exponent_digits + 1U;
  return out.append(width - std::min(width, digits.size()), '0').append(digits);
}

value with_fraction_digits(double number, std::uint8_t fraction_digits) {
  return attach_notation(number, {.fraction_digits = fraction_digits});
}

std::optional<value> with_notation(const value& number, std::string_view text) {
  const std::size_t letter = std::min(text.find_first_of("eE"), text.size());
  const std::size_t fraction_digits = letter - std::min(text.find('.'), letter - 1) - 1;
  const bool is_plain = letter == text.size();
  if (fraction_digits > std::numeric_limits<std::uint8_t>::max()) {
    // A decimal is written like this anyway.
    const bool is_kept = is_plain && connect::decimal_text(number) == text && fraction_digits <= 1000;
    return is_kept ? std::optional(number) : std::nullopt;
  }
  number_notation notation{.fraction_digits = static_cast<std::uint8_t>(fraction_digits)};
  // A float's shortest digits are those of any text this short.
  if (is_plain && text.size() <= std::numeric_limits<double>::digits10 && number.kind() == value_kind::float64) {
    return attach_notation(number, notation);
  }
  if (!is_plain) {
    std::string_view digits = text.substr(letter + 1);
    const bool is_negative = digits.starts_with('-');
    notation.letter = text[letter] == 'e' ? 1 : 2;
    if (is_negative) notation.sign = 2;
    if (digits.starts_with('+')) notation.sign = 1;
    if (notation.sign != 0) digits.remove_prefix(1);
    if (digits.empty() || digits.size() > exponent_digits_max) return std::nullopt;
    notation.more_exponent_digits = (digits.size() - 1) & 3U;
    const std::int64_t exponent = connect::detail::parse<std::int32_t>(digits).value_or(0);
    const std::int64_t power = digits_of_number(number).power - (is_negative ? -exponent : exponent);
    if (!std::in_range<std::int8_t>(power)) return std::nullopt;
    notation.mantissa_power = static_cast<std::int8_t>(power);
  }
  if (value out = attach_notation(number, notation); written_text(out) == text) return out;
  if (number.kind() != value_kind::float64) return std::nullopt;
  notation.has_exact_digits = 1;
  if (value out = attach_notation(number, notation); written_text(out) == text) return out;
  return std::nullopt;
}

}  // namespace moldau::values
