#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace moldau::values {

/// Describes a number that was read as a time in an assumed unit, if its year suggests another unit. Otherwise empty.
/// `field` may be empty. Zero and negative numbers are often placeholders or real dates, so they pass.
[[nodiscard]] inline std::string describe_unlikely_time(std::int64_t number, std::int64_t unit_ns,
                                                        std::string_view field) {
  constexpr double ns_per_year = 365.2425 * 86'400e9;
  const double year = 1970 + (static_cast<double>(number) * static_cast<double>(unit_ns) / ns_per_year);
  if (number <= 0 || (year >= 1971 && year < 10'001)) return {};
  return "number " + std::to_string(number) + (field.empty() ? "" : " in the field " + std::string(field)) +
         " becomes a time " + (year < 1971 ? "in 1970" : "after the year 9999");
}

}  // namespace moldau::values
