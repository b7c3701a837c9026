#include "sql/dialects/time_texts.hpp"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "common/sql/url.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::connectors::sql {

namespace {

constexpr std::string_view decimal_digits = "0123456789";
constexpr std::string_view small_letters = "abcdefghijklmnopqrstuvwxyz";
constexpr std::string_view english_months[] = {"january", "february", "march",     "april",   "may",      "june",
                                               "july",    "august",   "september", "october", "november", "december"};
constexpr std::string_view english_weekdays[] = {"monday", "tuesday",  "wednesday", "thursday",
                                                 "friday", "saturday", "sunday"};
/// Names with several meanings, such as CST, IST and BST, are left out.
constexpr std::pair<std::string_view, std::string_view> zone_offsets[] = {
    {"z", "+00"},    {"utc", "+00"}, {"gmt", "+00"},  {"wet", "+00"}, {"west", "+01"}, {"cet", "+01"},
    {"cest", "+02"}, {"eet", "+02"}, {"eest", "+03"}, {"jst", "+09"}, {"edt", "-04"},  {"est", "-05"},
    {"mdt", "-06"},  {"mst", "-07"}, {"pdt", "-07"},  {"pst", "-08"}};

/// The start of `text` that consists of these characters.
std::string_view leading(std::string_view text, std::string_view characters) {
  return text.substr(0, text.find_first_not_of(characters));
}

std::string_view take_leading(std::string_view& text, std::string_view characters) {
  const std::string_view out = leading(text, characters);
  text.remove_prefix(out.size());
  return out;
}

/// Counts from 1; 0 if the word is neither one of the names nor an abbreviation.
std::size_t number_of_name(std::span<const std::string_view> names, std::string_view word) {
  const auto found = std::ranges::find_if(names, [&](std::string_view name) { return name.starts_with(word); });
  return word.size() < 3 || found == names.end() ? 0 : static_cast<std::size_t>(found - names.begin()) + 1;
}

/// Takes "10:30:00.5 pm +01:00" or "103000z" from the front of a text in lower case.
std::optional<std::string> take_time_of_day(std::string_view& text) {
  std::string out(take_leading(text, "0123456789:.,"));
  std::ranges::replace(out, ',', '.');
  if (leading(out, decimal_digits).size() == 6) out.insert(4, ":").insert(2, ":");
  const auto colon = out.find(':');
  const auto hour = connect::detail::parse<int>(std::string_view(out).substr(0, colon));
  if (colon == std::string::npos || !hour) return std::nullopt;
  take_leading(text, " ");
  if (const std::string_view half = leading(text, small_letters); half == "am" || half == "pm") {
    if (*hour < 1 || *hour > 12) return std::nullopt;
    out.replace(0, colon, std::to_string(*hour % 12 + (half == "pm" ? 12 : 0)));
    text.remove_prefix(half.size());
    take_leading(text, " ");
  }
  if (text.starts_with('+') || text.starts_with('-')) return out.append(take_leading(text, "+-:0123456789"));
  for (const auto& [name, offset] : zone_offsets) {
    if (leading(text, small_letters) != name) continue;
    text.remove_prefix(name.size());
    // "GMT+2" is east of Greenwich in Java, and west of it in PostgreSQL.
    if (text.starts_with('+') || text.starts_with('-')) return std::nullopt;
    return out.append(offset);
  }
  return out;
}

std::optional<std::string> iso_date_of(std::vector<std::string_view> numbers, std::size_t named_month) {
  const std::string month = std::to_string(named_month);
  if (named_month == 0 && numbers.size() == 1 && numbers[0].size() == 8) {
    const std::string_view all = numbers[0];
    numbers = {all.substr(0, 4), all.substr(4, 2), all.substr(6)};
    // "01022024" and "13022024" have their year at the end.
    if (numbers[0] < "1900") return std::nullopt;
  } else if (named_month != 0 && numbers.size() == 2) {
    if (numbers[0].size() != 4) std::swap(numbers[0], numbers[1]);
    numbers.insert(numbers.begin() + 1, month);
  } else if (named_month != 0) {
    return std::nullopt;
  }
  if (numbers.size() != 3 || numbers[0].size() != 4) return std::nullopt;
  return std::string(numbers[0]).append("-").append(numbers[1]).append("-").append(numbers[2]);
}

}  // namespace

std::optional<std::string> to_iso_timestamp(std::string_view text) {
  const std::string lowered = lower_case(text);
  std::vector<std::string_view> numbers;
  std::size_t named_month = 0;
  std::optional<std::string> time;
  for (std::string_view rest = connect::detail::trim(lowered); !rest.empty(); take_leading(rest, " ,./-")) {
    const std::string_view word = take_leading(rest, small_letters);
    const std::string_view digits = leading(rest, decimal_digits);
    const bool is_time = word.empty() && (rest.substr(digits.size()).starts_with(':') || digits.size() == 6);
    if (word == "t" || is_time) {
      if (time) return std::nullopt;
      time = take_time_of_day(rest);
      if (!time) return std::nullopt;
    } else if (word.empty()) {
      if (digits.empty()) return std::nullopt;
      numbers.push_back(take_leading(rest, decimal_digits));
    } else if (number_of_name(english_weekdays, word) == 0) {
      if (named_month != 0) return std::nullopt;
      named_month = number_of_name(english_months, word);
      if (named_month == 0) return std::nullopt;
    }
  }
  const auto date = iso_date_of(std::move(numbers), named_month);
  if (!date || !time) return date;
  return *date + " " + *time;
}

std::optional<std::string> to_iso_time(std::string_view text) {
  const std::string lowered = lower_case(text);
  std::string_view rest = connect::detail::trim(lowered);
  auto out = take_time_of_day(rest);
  if (!rest.empty()) return std::nullopt;
  return out;
}

}  // namespace moldau::connectors::sql
