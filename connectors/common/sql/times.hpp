#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "core/values/time_zone.hpp"

/// Dates and times between the databases' text and numbers, in the calendar that ISO 8601 uses also before 1582.
namespace moldau::connectors::sql {

using values::time_zone;

inline constexpr std::int64_t us_per_day = 86'400'000'000;
/// PostgreSQL's `infinity` and `-infinity` among times in microseconds.
inline constexpr std::int64_t infinity_us = std::numeric_limits<std::int64_t>::max();
inline constexpr std::int64_t minus_infinity_us = std::numeric_limits<std::int64_t>::min();
/// The same in records, in milliseconds: pgJDBC's constants.
inline constexpr std::int64_t infinity_ms = 9'223'372'036'825'200'000;
inline constexpr std::int64_t minus_infinity_ms = -9'223'372'036'832'400'000;
/// Finite times stay within this distance of 1970, about 290,000 years, so that adding an offset can't overflow.
inline constexpr std::int64_t time_limit_us = 9'150'000'000'000'000'000;

/// Nothing if the time is finite but beyond `time_limit_us`.
[[nodiscard]] constexpr std::optional<std::int64_t> microseconds_from_ms(std::int64_t ms) {
  // Earlier versions wrote infinity as the largest number of microseconds, divided by 1000.
  if (ms >= infinity_us / 1000) return infinity_us;
  if (ms <= minus_infinity_us / 1000) return minus_infinity_us;
  if (ms > time_limit_us / 1000 || ms < -time_limit_us / 1000) return std::nullopt;
  return ms * 1000;
}
[[nodiscard]] constexpr bool is_infinite(std::int64_t us) {
  return us == infinity_us || us == minus_infinity_us;
}

/// "2024-02-29" → days since 1970.
[[nodiscard]] std::optional<std::int32_t> parse_date(std::string_view text);
/// "12:30", "12:30:15.25" → microseconds; MariaDB's run from -838 to 838 hours. A time with an offset becomes UTC.
[[nodiscard]] std::optional<std::int64_t> parse_time_us(std::string_view text);
/// "2024-02-29 12:30:15.25", with a `T` instead of the blank, and `Z`, `+02` or `+02:00` behind it → microseconds since
/// 1970. `has_zone` says whether one stood there.
[[nodiscard]] std::optional<std::int64_t> parse_timestamp_us(std::string_view text, bool* has_zone = nullptr);
/// A date in days or a timestamp in microseconds, as PostgreSQL prints it: also with "BC", or as "infinity", which
/// becomes the largest int32 or int64.
[[nodiscard]] std::optional<std::int64_t> parse_postgres_time(std::string_view text, bool is_date);

[[nodiscard]] std::string date_text(std::int64_t days);
/// With `digits` behind the point.
[[nodiscard]] std::string time_text(std::int64_t us, int digits);
/// "2024-02-29 12:30:15.250000"; `separator` instead of the blank.
[[nodiscard]] std::string timestamp_text(std::int64_t us, int digits = 6, char separator = ' ');

/// Rounds towards the past: -1 µs is the last millisecond of 1969.
[[nodiscard]] constexpr std::int64_t floor_divide(std::int64_t number, std::int64_t by) {
  return number / by - (number % by < 0 ? 1 : 0);
}

}  // namespace moldau::connectors::sql
