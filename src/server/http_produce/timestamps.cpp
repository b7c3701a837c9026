#include "server/http_produce/timestamps.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/values/calendar.hpp"

namespace moldau::http_produce {
namespace {

/// In `pattern`, 0 stands for any digit.
bool fits_pattern(std::string_view text, std::string_view pattern) {
  return std::ranges::equal(
      text, pattern, [](char one, char wanted) { return wanted == '0' ? one >= '0' && one <= '9' : one == wanted; });
}

std::int64_t digits_at(std::string_view text, std::size_t at, std::size_t count) {
  std::int64_t out = 0;
  for (std::size_t i = at; i < at + count; ++i) out = (out * 10) + (i < text.size() ? text[i] - '0' : 0);
  return out;
}

std::optional<std::int64_t> zone_minutes(std::string_view zone) {
  if (zone == "Z") return 0;
  if (!fits_pattern(zone, "+00:00") && !fits_pattern(zone, "-00:00")) return std::nullopt;
  if (digits_at(zone, 1, 2) > 23 || digits_at(zone, 4, 2) > 59) return std::nullopt;
  return (zone[0] == '-' ? -1 : 1) * ((digits_at(zone, 1, 2) * 60) + digits_at(zone, 4, 2));
}

}  // namespace

std::optional<std::int64_t> parse_instant(std::string_view text) {
  constexpr std::string_view pattern = "0000-00-00T00:00:00";
  if (!fits_pattern(text.substr(0, pattern.size()), pattern)) return std::nullopt;
  std::string_view rest = text.substr(pattern.size());
  std::string_view fraction;
  if (rest.starts_with('.')) {
    fraction = rest.substr(1, std::min(rest.find_first_not_of("0123456789", 1), rest.size()) - 1);
    rest.remove_prefix(1 + fraction.size());
  }
  const auto zone = zone_minutes(rest);
  const values::civil_date date{digits_at(text, 0, 4), static_cast<unsigned>(digits_at(text, 5, 2)),
                                static_cast<unsigned>(digits_at(text, 8, 2))};
  const std::int64_t days = values::to_days(date.year, date.month, date.day);
  const std::int64_t hour = digits_at(text, 11, 2);
  const std::int64_t minute = digits_at(text, 14, 2);
  const std::int64_t second = digits_at(text, 17, 2);
  if (!zone || values::to_civil(days) != date || hour > 23 || minute > 59 || second > 59) return std::nullopt;
  const std::int64_t seconds = (((hour * 60) + minute - *zone) * 60) + second;
  const std::int64_t ms = (days * values::ms_per_day) + (seconds * 1000) + digits_at(fraction, 0, 3);
  return ms >= 0 ? std::optional(ms) : std::nullopt;
}

std::string format_instant(std::int64_t ms) {
  const values::civil_date date = values::to_civil(values::floor_div(ms, values::ms_per_day));
  const std::int64_t of_day = values::floor_mod(ms, values::ms_per_day);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", date.year, date.month, date.day, of_day / 3'600'000,
                     of_day / 60'000 % 60, of_day / 1000 % 60, of_day % 1000);
}

}  // namespace moldau::http_produce
