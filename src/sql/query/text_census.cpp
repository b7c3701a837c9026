#include "sql/query/text_census.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace moldau::sql {
namespace {

bool is_ascii_digit(char letter) {
  return letter >= '0' && letter <= '9';
}

bool is_digits(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, is_ascii_digit);
}

/// A 0 in the pattern stands for any digit.
bool begins_like(std::string_view text, std::string_view pattern) {
  return std::ranges::equal(text.substr(0, pattern.size()), pattern, [](char letter, char wanted) {
    return wanted == '0' ? is_ascii_digit(letter) : letter == wanted;
  });
}

/// Digits with an optional fraction after `point`, and optionally with `separator` between the thousands.
bool is_number_with(std::string_view text, char separator, char point) {
  if (const std::size_t at = text.find(point); at != std::string_view::npos) {
    if (!is_digits(text.substr(at + 1))) return false;
    text = text.substr(0, at);
  }
  const std::size_t size = text.size();
  for (; text.size() > 4 && text[text.size() - 4] == separator; text.remove_suffix(4)) {
    if (!is_digits(text.substr(text.size() - 3))) return false;
  }
  return is_digits(text) && (text.size() == size || text.size() <= 3);
}

std::string_view without_currency(std::string_view text) {
  for (const std::string_view sign : {"$", "€", "£", "%", " "}) {
    if (text.starts_with(sign)) text.remove_prefix(sign.size());
    if (text.ends_with(sign)) text.remove_suffix(sign.size());
  }
  return text;
}

/// Removes the leading digits, and returns them.
std::string_view take_digits(std::string_view& text) {
  const std::string_view digits(text.begin(), std::ranges::find_if_not(text, is_ascii_digit));
  text.remove_prefix(digits.size());
  return digits;
}

/// As in `Jan 31, 2026`, `31-Jan-26` and `Sat, 31 Jan 2026 06:00:00 GMT`.
bool is_date_with_month_name(std::string_view text) {
  constexpr std::size_t size_max = 40;
  const auto begins_with_one = [&](std::string_view names) {
    const std::size_t at = text.size() < 3 ? std::string_view::npos : names.find(text.substr(0, 3));
    return at != std::string_view::npos && at % 3 == 0;
  };
  const auto skip = [&](std::string_view letters) {
    text.remove_prefix(std::min(text.find_first_not_of(letters), text.size()));
  };
  const auto skip_name = [&] {
    text.remove_prefix(3);
    skip("abcdefghijklmnopqrstuvwxyz");
    skip(" ,./-");
  };
  if (text.size() > size_max) return false;
  if (begins_with_one("MonTueWedThuFriSatSun")) skip_name();
  if (take_digits(text).size() > 2) return false;
  skip(" ./-");
  if (!begins_with_one("JanFebMarAprMayJunJulAugSepOctNovDec")) return false;
  skip_name();
  return !take_digits(text).empty();
}

/// As in `3:53 PM` and `11:05:30am`.
bool is_twelve_hour_time(std::string_view text) {
  if (!begins_like(text, "0:00") && !begins_like(text, "00:00")) return false;
  text.remove_prefix(std::min(text.find_first_not_of("0123456789: "), text.size()));
  return text == "AM" || text == "PM" || text == "am" || text == "pm";
}

}  // namespace

bool begins_with_date(std::string_view text) {
  return begins_like(text, "0000-00-00");
}

bool begins_with_time(std::string_view text) {
  return begins_like(text, "0000-00-00T00:00") || begins_like(text, "0000-00-00 00:00") ||
         begins_like(text, "0000-00-00T0:00") || begins_like(text, "0000-00-00 0:00");
}

bool text_census::add_local_date(std::string_view text) {
  if (is_date_with_month_name(text) || is_twelve_hour_time(text)) return has_month_name_ = true;
  const std::string_view first = take_digits(text);
  if (first.empty() || text.empty() || !std::string_view("/.-").contains(text[0])) return false;
  const char separator = text[0];
  text.remove_prefix(1);
  const std::string_view second = take_digits(text);
  if (second.empty() || second.size() > 2 || !text.starts_with(separator)) return false;
  text.remove_prefix(1);
  const std::string_view third = take_digits(text);
  if (third.empty() || !(text.empty() || text.starts_with(' ') || text.starts_with(", "))) return false;
  if (first.size() == 4 && separator == '/' && third.size() <= 2) return has_year_first_ = true;
  // `1.2.26` is rather a version.
  const bool has_short_year =
      third.size() == 2 && (separator == '/' || (separator == '.' && first.size() == 2 && second.size() == 2));
  const bool has_year = has_short_year || (third.size() == 4 && (third.starts_with("19") || third.starts_with("20")));
  if (first.size() > 2 || !has_year) return false;
  const auto number = [](std::string_view digits) {
    int out = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), out);
    return out;
  };
  const int low = std::min(number(first), number(second));
  if (low < 1 || low > 12 || std::max(number(first), number(second)) > 31) return false;
  has_month_first_ = has_month_first_ || number(second) > 12;
  has_day_first_ = has_day_first_ || number(first) > 12 || (separator == '.' && number(second) <= 12);
  return true;
}

void text_census::add(std::string_view text) {
  if (text.empty()) return;
  ++texts_;
  if (begins_with_date(text)) {
    ++dates_;
    has_time_ = has_time_ || begins_with_time(text);
    return;
  }
  if (add_local_date(text)) {
    ++local_dates_;
    return;
  }
  std::string_view number = without_currency(text);
  const bool has_currency = number.size() != text.size();
  if (number.starts_with('-')) number.remove_prefix(1);
  const bool has_point = is_number_with(number, ',', '.');
  const bool has_comma = is_number_with(number, '.', ',');
  if (!has_point && !has_comma) return;
  // An address such as 10.200.100.100 is no amount.
  if (!has_point && !number.contains(',')) return;
  const std::size_t earlier_length = std::exchange(length_, text.size());
  has_equal_lengths_ = has_equal_lengths_ && is_digits(text) && (numbers_ == 0 || earlier_length == length_);
  has_grouping_ = has_grouping_ || has_currency || number.contains(',');
  has_decimal_comma_ = has_decimal_comma_ || !has_point;
  has_decimal_point_ = has_decimal_point_ || !has_comma;
  has_unclear_separator_ = has_unclear_separator_ || (has_point && has_comma && !is_digits(number));
  std::string unit(text);
  std::erase_if(unit, [](char letter) { return std::string_view("0123456789.,- ").contains(letter); });
  has_several_units_ = has_several_units_ || (numbers_ > 0 && unit != unit_);
  unit_ = std::move(unit);
  ++numbers_;
  const std::size_t whole = std::min(number.find('.'), number.size());
  if (has_currency || number.contains(',') || (whole > 1 && number.starts_with('0'))) return;
  ++plain_numbers_;
  scale_ = std::max(scale_, static_cast<int>(number.size() - whole) - 1);
}

text_content text_census::content() const {
  if (texts_ == 0) return text_content::unknown;
  if (local_dates_ > 0 && (local_dates_ + dates_) * 2 >= texts_) {
    if (has_month_name_ || (has_day_first_ == has_month_first_ && (has_day_first_ || !has_year_first_)))
      return text_content::other_dates;
    return has_day_first_ ? text_content::day_first_dates : text_content::month_first_dates;
  }
  if (has_time_ && dates_ * 2 >= texts_) return text_content::times;
  if (numbers_ * 2 < texts_ || has_equal_lengths_) return text_content::words;
  const bool is_clear = has_decimal_comma_ ? !has_decimal_point_ : has_decimal_point_ || !has_unclear_separator_;
  if (has_grouping_ && is_clear && numbers_ == texts_ && !has_several_units_)
    return has_decimal_comma_ ? text_content::comma_amounts : text_content::point_amounts;
  if (has_decimal_comma_) return text_content::comma_numbers;
  return has_grouping_ ? text_content::grouped_numbers : text_content::numbers;
}

std::optional<int> text_census::plain_scale() const {
  return texts_ > 0 && plain_numbers_ == texts_ ? std::optional(scale_) : std::nullopt;
}

}  // namespace moldau::sql
