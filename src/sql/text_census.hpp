#pragma once

#include <cstdint>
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
};

/// Whether the text begins like `2026-01-31`, or like `2026-01-31 6:00`.
[[nodiscard]] bool begins_with_date(std::string_view text);
[[nodiscard]] bool begins_with_time(std::string_view text);

/// Finds the content that most of a column's texts have.
class text_census {
 public:
  void add(std::string_view text);
  [[nodiscard]] text_content content() const;

 private:
  std::uint64_t texts_ = 0;
  std::uint64_t dates_ = 0;
  std::uint64_t numbers_ = 0;
  bool has_time_ = false;
  bool has_grouping_ = false;
  bool has_decimal_comma_ = false;
  /// Digits of one length, such as postal codes, sort as their numbers do.
  bool has_equal_lengths_ = true;
  std::size_t length_ = 0;
};

}  // namespace moldau::sql
