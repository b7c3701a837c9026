#include "python/binding/json_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace moldau::python {

bool is_json(std::string_view text) {
  json_cursor cursor(text);
  return !cursor.take_value(json_nesting_max).empty() && cursor.is_at_end();
}

std::optional<std::string_view> find_member(std::string_view json, std::string_view name) {
  json_cursor cursor(json);
  if (!cursor.take('{') || cursor.take('}')) return std::nullopt;
  std::optional<std::string_view> found;
  do {
    const std::optional<std::string_view> member = plain_string(cursor.take_value());
    if (!member) return std::nullopt;
    cursor.take(':');
    const std::string_view value = cursor.take_value();
    if (*member == name) found = value;
  } while (cursor.take(','));
  return found;
}

std::optional<std::string_view> plain_string(std::string_view json) {
  if (!json.starts_with('"') || !json.ends_with('"') || json.contains('\\')) return std::nullopt;
  return json.substr(1, json.size() - 2);
}

void append_float(std::string& to, double number) {
  const std::size_t start = to.size();
  fmt::format_to(std::back_inserter(to), "{}", number);
  if (to.find_first_of(".e", start) == std::string::npos) to += ".0";
}

std::optional<small_decimal> small_decimal::parse(std::string_view json) {
  constexpr std::size_t digits_max = 18;
  const bool is_negative = json.starts_with('-');
  json.remove_prefix(is_negative ? 1 : 0);
  const std::size_t point = std::min(json.find('.'), json.size());
  const std::size_t fraction = point == json.size() ? 0 : json.size() - point - 1;
  if (json.empty() || point > digits_max || fraction > digits_max) return std::nullopt;
  small_decimal out{.scale = static_cast<int>(fraction)};
  for (const char digit : json) {
    if (digit == '.') continue;
    if (digit < '0' || digit > '9') return std::nullopt;
    out.unscaled = (out.unscaled * 10) + (digit - '0');
  }
  if (is_negative) out.unscaled = -out.unscaled;
  return out;
}

small_decimal::wide small_decimal::unscaled_at(int new_scale) const {
  wide out = unscaled;
  for (int i = scale; i < new_scale; ++i) out *= 10;
  return out;
}

small_decimal small_decimal::plus(const small_decimal& other) const {
  const int common = std::max(scale, other.scale);
  return {.unscaled = unscaled_at(common) + other.unscaled_at(common), .scale = common};
}

int small_decimal::compare(const small_decimal& other) const {
  const wide difference = plus({.unscaled = -other.unscaled, .scale = other.scale}).unscaled;
  return difference < 0 ? -1 : difference > 0 ? 1 : 0;
}

std::string small_decimal::to_json() const {
  std::string out = fmt::format("{:0{}}", unscaled < 0 ? -unscaled : unscaled, scale + 1);
  if (scale > 0) out.insert(out.end() - scale, '.');
  if (unscaled < 0) out.insert(out.begin(), '-');
  return out;
}

}  // namespace moldau::python
