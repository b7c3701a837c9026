#include "path_times.hpp"

#include <algorithm>

#include "core/values/calendar.hpp"
#include "moldau/connect/config.hpp"
#include "object_names.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr std::string_view english_months[] = {"January", "February", "March",     "April",   "May",      "June",
                                               "July",    "August",   "September", "October", "November", "December"};

std::int64_t joda_field(char letter, std::int64_t local_ms) {
  const std::int64_t days = values::floor_div(local_ms, values::ms_per_day);
  const std::int64_t seconds = values::floor_mod(local_ms, values::ms_per_day) / 1000;
  const values::civil_date date = values::to_civil(days);
  const std::int64_t days_since_monday = (values::weekday_of(days) + 6) % 7;
  // An ISO week belongs to the year of its Thursday.
  const std::int64_t thursday = days - days_since_monday + 3;
  switch (letter) {
    case 'x':
      return values::to_civil(thursday).year;
    case 'w':
      return (thursday - values::to_days(values::to_civil(thursday).year, 1, 1)) / 7 + 1;
    case 'M':
      return date.month;
    case 'D':
      return days - values::to_days(date.year, 1, 1) + 1;
    case 'd':
      return date.day;
    case 'e':
      return days_since_monday + 1;
    case 'H':
      return seconds / 3600;
    case 'm':
      return seconds / 60 % 60;
    case 's':
      return seconds % 60;
    default:
      return date.year;
  }
}

}  // namespace

result<joda_pattern> joda_pattern::compile(std::string_view pattern) {
  joda_pattern out;
  bool is_quoted = false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const char one = pattern[i];
    if (one == '\'' && !pattern.substr(i).starts_with("''")) {
      is_quoted = !is_quoted;
    } else if (is_quoted || !((one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z'))) {
      out.pieces_.push_back({.text = std::string(1, one)});
      if (one == '\'') ++i;
    } else if (!std::string_view("yYxwMDdeHms").contains(one)) {
      return fail(errc::invalid_argument, std::string("has the letter ") + one +
                                              ", which isn't one of y Y x w M D d e H m s. Quote text: 'year'=YYYY");
    } else if (i > 0 && pattern[i - 1] == one) {
      ++out.pieces_.back().count;
    } else {
      out.pieces_.push_back({.letter = one, .count = 1});
    }
  }
  if (is_quoted) return fail(errc::invalid_argument, "has a quote that isn't closed");
  return out;
}

bool joda_pattern::has_month_names() const {
  return std::ranges::any_of(pieces_, [](const piece& one) { return one.letter == 'M' && one.count > 2; });
}

bool joda_pattern::matches_from(std::size_t index, std::string_view text) const {
  if (index == pieces_.size()) return text.empty();
  const piece& one = pieces_[index];
  const auto matches_after = [&](std::string_view start) {
    return text.starts_with(start) && matches_from(index + 1, text.substr(start.size()));
  };
  if (one.letter == 0) return matches_after(one.text);
  if (one.letter == 'M' && one.count > 2) {
    return std::ranges::any_of(english_months, [&](std::string_view month) {
      return matches_after(month.substr(0, one.count == 3 ? 3 : std::string_view::npos));
    });
  }
  const bool is_long_year = one.count != 2 && std::string_view("yYx").contains(one.letter);
  const std::size_t widest = std::max<std::size_t>(one.count, is_long_year ? 4 : one.letter == 'D' ? 3 : 2);
  const std::size_t digits = std::min({widest, text.size(), text.find_first_not_of("0123456789")});
  for (std::size_t size = one.count; size <= digits; ++size) {
    if (matches_after(text.substr(0, size))) return true;
  }
  return false;
}

std::string joda_pattern::format(std::int64_t local_ms) const {
  std::string out;
  for (const piece& one : pieces_) {
    if (one.letter == 0) {
      out += one.text;
      continue;
    }
    const std::int64_t number = joda_field(one.letter, local_ms);
    if (one.letter == 'M' && one.count > 2) {
      out += english_months[number - 1].substr(0, one.count == 3 ? 3 : std::string_view::npos);
    } else {
      const bool is_short_year = one.count == 2 && std::string_view("yYx").contains(one.letter);
      out += zero_padded(is_short_year ? values::floor_mod(number, 100) : number, one.count);
    }
  }
  return out;
}

}  // namespace moldau::connectors::s3
