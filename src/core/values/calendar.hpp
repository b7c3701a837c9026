#pragma once

#include <cstdint>

/// Converts between days since 1970 and dates, for every day that 64 bits of milliseconds can name.
namespace moldau::values {

inline constexpr std::int64_t ms_per_day = 86'400'000;

/// Division that rounds down, and its remainder. `divisor` is positive.
[[nodiscard]] constexpr std::int64_t floor_div(std::int64_t number, std::int64_t divisor) {
  return number / divisor - (number % divisor < 0 ? 1 : 0);
}
[[nodiscard]] constexpr std::int64_t floor_mod(std::int64_t number, std::int64_t divisor) {
  return number % divisor + (number % divisor < 0 ? divisor : 0);
}

/// Year 0 is 1 BC.
struct civil_date {
  std::int64_t year = 1970;
  unsigned month = 1;
  unsigned day = 1;

  friend bool operator==(const civil_date&, const civil_date&) = default;
};

enum class calendar : std::uint8_t {
  /// Gregorian for all times, as in ISO 8601, SQL and `java.time`.
  gregorian,
  /// Julian before 15 October 1582, as in `java.util.Date` and `SimpleDateFormat`.
  java_util,
};

[[nodiscard]] civil_date to_civil(std::int64_t days, calendar kind = calendar::gregorian);

/// Months and days beyond their range count on: the 31st of April is the 1st of May.
[[nodiscard]] std::int64_t to_days(std::int64_t year, std::int64_t month, std::int64_t day,
                                   calendar kind = calendar::gregorian);

/// 0 for Sunday.
[[nodiscard]] constexpr unsigned weekday_of(std::int64_t days) {
  return static_cast<unsigned>(floor_mod(days + 4, 7));
}

}  // namespace moldau::values
