#include "core/values/calendar.hpp"

// Years begin in March here, so that the leap day comes last. std::chrono's calendar ends at the year 32767.
namespace moldau::values {
namespace {

/// 15 October 1582.
constexpr std::int64_t first_gregorian_day = -141'427;
/// Days from 1 March of the year 0 to 1970.
constexpr std::int64_t gregorian_epoch = 719'468;
constexpr std::int64_t julian_epoch = 719'470;

civil_date date_in_year(std::int64_t year, std::int64_t days_since_march) {
  const std::int64_t months = (5 * days_since_march + 2) / 153;
  return {.year = year + (months >= 10 ? 1 : 0),
          .month = static_cast<unsigned>((months + 2) % 12 + 1),
          .day = static_cast<unsigned>(days_since_march - (153 * months + 2) / 5 + 1)};
}

}  // namespace

civil_date to_civil(std::int64_t days, calendar kind) {
  if (kind == calendar::java_util && days < first_gregorian_day) {
    const std::int64_t in_cycle = floor_mod(days + julian_epoch, 1461);
    const std::int64_t year = (in_cycle - in_cycle / 1460) / 365;
    return date_in_year(floor_div(days + julian_epoch, 1461) * 4 + year, in_cycle - 365 * year);
  }
  const std::int64_t in_cycle = floor_mod(days + gregorian_epoch, 146'097);
  const std::int64_t year = (in_cycle - in_cycle / 1460 + in_cycle / 36'524 - in_cycle / 146'096) / 365;
  return date_in_year(floor_div(days + gregorian_epoch, 146'097) * 400 + year,
                      in_cycle - (365 * year + year / 4 - year / 100));
}

std::int64_t to_days(std::int64_t year, std::int64_t month, std::int64_t day, calendar kind) {
  const std::int64_t months = year * 12 + month - 3;
  const std::int64_t years = floor_div(months, 12);
  const std::int64_t days = years * 365 + floor_div(years, 4) + (153 * floor_mod(months, 12) + 2) / 5 + day - 1;
  const std::int64_t gregorian = days - floor_div(years, 100) + floor_div(years, 400) - gregorian_epoch;
  return kind == calendar::gregorian || gregorian >= first_gregorian_day ? gregorian : days - julian_epoch;
}

}  // namespace moldau::values
