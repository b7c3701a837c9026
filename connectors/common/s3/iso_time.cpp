#include "iso_time.hpp"

#include "core/values/calendar.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::connectors::s3 {
namespace {

/// Takes the parts of a time from the front of a text.
struct time_scanner {
  std::string_view rest;
  bool is_valid = true;

  bool take(std::string_view letters) {
    if (rest.empty() || !letters.contains(rest.front())) return false;
    rest.remove_prefix(1);
    return true;
  }
  [[nodiscard]] bool has_digit() const { return !rest.empty() && rest.front() >= '0' && rest.front() <= '9'; }
  std::int64_t number(int digits, std::int64_t most) {
    std::int64_t out = 0;
    for (int i = 0; i < digits && is_valid; ++i) {
      is_valid = has_digit();
      if (!is_valid) break;
      out = out * 10 + (rest.front() - '0');
      rest.remove_prefix(1);
    }
    is_valid = is_valid && out <= most;
    return out;
  }
  std::int64_t number_after(std::string_view separator, std::int64_t most) {
    is_valid = is_valid && take(separator);
    return number(2, most);
  }
};

}  // namespace

std::optional<std::int64_t> parse_iso_time(std::string_view text) {
  time_scanner in{connect::detail::trim(text)};
  const std::int64_t year = in.number(4, 9999);
  const std::int64_t month = in.number_after("-", 12);
  const std::int64_t day = in.number_after("-", 31);
  const std::int64_t days = values::to_days(year, month, day);
  std::int64_t ms = 0;
  if (in.take("Tt ")) {
    ms = in.number(2, 23) * 3'600'000;
    ms += in.number_after(":", 59) * 60'000;
    if (in.take(":")) ms += in.number(2, 59) * 1000;
    if (in.take(".,")) {
      for (std::int64_t unit = 100; in.is_valid && in.has_digit(); unit /= 10) ms += in.number(1, 9) * unit;
    }
    const std::int64_t sign = in.rest.starts_with('-') ? -1 : 1;
    if (!in.take("Zz") && in.take("+-")) {
      ms -= sign * in.number(2, 18) * 3'600'000;
      if (in.take(":") || in.has_digit()) ms -= sign * in.number(2, 59) * 60'000;
    }
  }
  const values::civil_date date{year, static_cast<unsigned>(month), static_cast<unsigned>(day)};
  if (!in.is_valid || !in.rest.empty() || values::to_civil(days) != date) return std::nullopt;
  return days * values::ms_per_day + ms;
}

}  // namespace moldau::connectors::s3
