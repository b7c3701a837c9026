#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace moldau::sql {

/// The values of a text column, as far as a sample shows them. Only words have the order of the alphabet.
enum class text_content : std::uint8_t {
  unknown,
  words,
  /// In ISO 8601.
  times,
  /// As in `1300.00`, `$1,300.00` and `1.300,00`.
  numbers,
  grouped_numbers,
  comma_numbers,
  /// As in `1/31/2026` and `31.1.2026`, perhaps with a time of day.
  month_first_dates,
  day_first_dates,
  /// Day and month can't be told apart, or the month has a name, or it is a time such as `3:53 PM`.
  other_dates,
  /// As `grouped_numbers` and `comma_numbers`, but all texts are numbers with one unit and a clear decimal separator.
  point_amounts,
  comma_amounts,
};

[[nodiscard]] inline bool is_numeric(text_content content) {
  return (content >= text_content::numbers && content <= text_content::comma_numbers) ||
         content == text_content::point_amounts || content == text_content::comma_amounts;
}

/// Whether the text begins like `2026-01-31`, or like `2026-01-31 6:00`.
[[nodiscard]] bool begins_with_date(std::string_view text);
[[nodiscard]] bool begins_with_time(std::string_view text);

/// Finds the content that most of a column's texts have.
class text_census {
 public:
  void add(std::string_view text);
  [[nodiscard]] text_content content() const;
  /// The most digits after the point, if all texts are plain numbers such as `-7.25`, without leading zeros.
  [[nodiscard]] std::optional<int> plain_scale() const;

 private:
  [[nodiscard]] bool add_local_date(std::string_view text);

  std::uint64_t texts_ = 0;
  std::uint64_t dates_ = 0;
  std::uint64_t numbers_ = 0;
  std::uint64_t plain_numbers_ = 0;
  std::uint64_t local_dates_ = 0;
  int scale_ = 0;
  bool has_day_first_ = false;
  bool has_month_first_ = false;
  bool has_year_first_ = false;
  bool has_month_name_ = false;
  bool has_time_ = false;
  bool has_grouping_ = false;
  bool has_decimal_comma_ = false;
  bool has_decimal_point_ = false;
  /// As in `1,300`, which has two readings.
  bool has_unclear_separator_ = false;
  bool has_several_units_ = false;
  std::string unit_;
  /// Digits of one length, such as postal codes, sort as their numbers do.
  bool has_equal_lengths_ = true;
  std::size_t length_ = 0;
};

}  // namespace moldau::sql
