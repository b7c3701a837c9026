#include "core/values/json_numbers.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <string>
#include <utility>

#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::values {
namespace {

using connect::value;

/// The limit of Kafka's JSON library. Converting a decimal takes time in the square of its length.
constexpr std::size_t number_length_max = 1000;

bool is_float_letter(char letter) {
  return letter == '.' || letter == 'e' || letter == 'E';
}

/// The digits of a number, without its exponent and without zeros at either end.
std::string significant_digits(std::string_view number) {
  std::string digits;
  for (const char letter : number.substr(0, number.find_first_of("eE"))) {
    if (letter >= '0' && letter <= '9' && (letter != '0' || !digits.empty())) digits.push_back(letter);
  }
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits;
}

/// Whether `number`, printed with as many digits as `text` has or with its shortest digits, gives those of `text`.
bool keeps_digits(double number, std::string_view text) {
  if (text.size() <= std::numeric_limits<double>::digits10 && std::isnormal(number)) return true;
  const std::string digits = significant_digits(text);
  if (digits.empty()) return true;
  std::array<char, number_length_max + 16> printed{};
  char* const first = printed.data();
  char* const last = first + printed.size();
  const auto has_digits = [&](std::to_chars_result end) { return significant_digits({first, end.ptr}) == digits; };
  return has_digits(std::to_chars(first, last, number, std::chars_format::scientific)) ||
         has_digits(
             std::to_chars(first, last, number, std::chars_format::scientific, static_cast<int>(digits.size()) - 1));
}

result<value> exact_decimal(std::string_view text, bool keeps_notation) {
  auto exact = connect::parse_decimal(text);
  if (!exact) return connect::bad_data(exact.error().message);
  if (std::cmp_greater(exact->scale(), 2 * number_length_max))
    return connect::bad_data("a JSON number is too close to zero");
  if (!keeps_notation) return exact;
  if (auto written = with_notation(*exact, text)) return *std::move(written);
  return connect::bad_data("the JSON number " + std::string(text.substr(0, 50)) + " can't be kept as it is written");
}

}  // namespace

value json_number_rules::negative_zero() const {
  const value zero = std::int64_t{0};
  return keeps_notation ? with_notation(zero, "-0").value_or(zero) : zero;
}

result<value> json_number_rules::convert(double nearest, std::string_view text) const {
  if (text.size() > number_length_max) return connect::bad_data("a JSON number has more than 1000 characters");
  if (std::ranges::none_of(text, is_float_letter)) return exact_decimal(text, keeps_notation);
  const bool wants_float = fractions == json_fractions::float64 || (nearest == 0 && std::signbit(nearest));
  if (!wants_float || !keeps_digits(nearest, text)) return exact_decimal(text, keeps_notation);
  if (!keeps_notation) return value(nearest);
  if (auto written = with_notation(nearest, text)) return *std::move(written);
  return exact_decimal(text, keeps_notation);
}

}  // namespace moldau::values
