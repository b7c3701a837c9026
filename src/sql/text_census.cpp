#include "sql/text_census.hpp"

#include <algorithm>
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
  for (const std::string_view sign : {"$", "€", "£", " "}) {
    if (text.starts_with(sign)) text.remove_prefix(sign.size());
    if (text.ends_with(sign)) text.remove_suffix(sign.size());
  }
  return text;
}

}  // namespace

bool begins_with_date(std::string_view text) {
  return begins_like(text, "0000-00-00");
}

bool begins_with_time(std::string_view text) {
  return begins_like(text, "0000-00-00T00:00") || begins_like(text, "0000-00-00 00:00") ||
         begins_like(text, "0000-00-00T0:00") || begins_like(text, "0000-00-00 0:00");
}

void text_census::add(std::string_view text) {
  if (text.empty()) return;
  ++texts_;
  if (begins_with_date(text)) {
    ++dates_;
    has_time_ = has_time_ || begins_with_time(text);
    return;
  }
  std::string_view number = without_currency(text);
  const bool has_currency = number.size() != text.size();
  if (number.starts_with('-')) number.remove_prefix(1);
  const bool has_point = is_number_with(number, ',', '.');
  if (!has_point && !is_number_with(number, '.', ',')) return;
  // An address such as 10.200.100.100 is no amount.
  if (!has_point && !number.contains(',')) return;
  const std::size_t earlier_length = std::exchange(length_, text.size());
  has_equal_lengths_ = has_equal_lengths_ && is_digits(text) && (numbers_ == 0 || earlier_length == length_);
  has_grouping_ = has_grouping_ || has_currency || number.contains(',');
  has_decimal_comma_ = has_decimal_comma_ || !has_point;
  ++numbers_;
}

text_content text_census::content() const {
  if (texts_ == 0) return text_content::unknown;
  if (has_time_ && dates_ * 2 >= texts_) return text_content::times;
  if (numbers_ * 2 < texts_ || has_equal_lengths_) return text_content::words;
  if (has_decimal_comma_) return text_content::comma_numbers;
  return has_grouping_ ? text_content::grouped_numbers : text_content::numbers;
}

}  // namespace moldau::sql
