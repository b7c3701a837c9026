#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <string>
#include <string_view>

namespace moldau::values {

struct json_number {
  std::string_view text = {};
  /// The digits before the exponent, without the point. It wraps above 19 of them.
  std::uint64_t digits = 0;
  std::size_t fraction_digits = 0;
  bool has_exponent = false;

  [[nodiscard]] bool is_whole() const { return fraction_digits == 0 && !has_exponent; }
  [[nodiscard]] bool is_short_integer() const {
    return is_whole() && text.size() <= std::numeric_limits<std::int64_t>::digits10;
  }
  [[nodiscard]] std::int64_t short_integer() const {
    return static_cast<std::int64_t>(text[0] == '-' ? 0 - digits : digits);
  }
  /// A double keeps every digit of such a number.
  [[nodiscard]] bool is_short_float() const {
    return !has_exponent && text.size() <= std::numeric_limits<double>::digits10;
  }
  /// Both operands are exact, so the quotient is rounded correctly.
  [[nodiscard]] double short_float() const {
    static constexpr std::array powers = {1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13};
    const double size = static_cast<double>(static_cast<std::int64_t>(digits)) / powers[fraction_digits];
    return text[0] == '-' ? -size : size;
  }
};

struct json_string {
  /// The text between the quotes, as it is written.
  std::string_view content = {};
  bool has_escapes = false;
};

/// Appends a `json_string`'s content as UTF-8. Returns false at half of a surrogate pair.
[[nodiscard]] bool append_unescaped_json(std::string& to, std::string_view content);

/// Reads the tokens of RFC 8259's grammar in place, and checks UTF-8. It converts nothing, so it accepts numbers of any
/// size and halves of surrogate pairs. After a failure it stands at the first wrong byte.
///
/// Only `peek`, `take`, `take_value` and `is_at_end` skip white space.
class json_cursor {
 public:
  explicit json_cursor(std::string_view text = {}) : at_(text.data()), end_(text.data() + text.size()) {}

  [[nodiscard]] std::string_view rest() const { return {at_, end_}; }
  /// The next character; 0 at the end.
  char peek() {
    for (; at_ != end_; ++at_) {
      if (*at_ > ' ' || (*at_ != ' ' && *at_ != '\n' && *at_ != '\r' && *at_ != '\t')) return *at_;
    }
    return '\0';
  }
  [[nodiscard]] bool is_at_end() { return peek() == '\0' && at_ == end_; }

  bool take(char letter) { return peek() == letter && take_adjacent(letter); }
  bool take_adjacent(char letter) {
    if (at_ == end_ || *at_ != letter) return false;
    ++at_;
    return true;
  }
  bool take_text(std::string_view text) {
    if (!rest().starts_with(text)) return false;
    at_ += text.size();
    return true;
  }

  [[nodiscard, gnu::always_inline]] bool take_number(json_number& to) {
    const char* const start = at_;
    to = {};
    take_adjacent('-');
    if (!take_adjacent('0') && take_digits(to.digits) == 0) return false;
    if (take_adjacent('.')) {
      to.fraction_digits = take_digits(to.digits);
      if (to.fraction_digits == 0) return false;
    }
    to.has_exponent = take_adjacent('e') || take_adjacent('E');
    if (to.has_exponent) {
      if (!take_adjacent('+')) take_adjacent('-');
      if (std::uint64_t exponent = 0; take_digits(exponent) == 0) return false;
    }
    to.text = {start, at_};
    return true;
  }

  [[nodiscard, gnu::always_inline]] bool take_string(json_string& to) {
    if (!take_adjacent('"')) return false;
    const char* const start = at_;
    to.has_escapes = false;
    for (skip_plain_ascii(); !take_adjacent('"'); skip_plain_ascii()) {
      to.has_escapes |= at_ != end_ && *at_ == '\\';
      if (!take_escape_or_utf8()) return false;
    }
    to.content = {start, at_ - 1};
    return true;
  }

  /// Returns the text of the next value; it is empty if that is malformed or has more than `depth_max` levels.
  std::string_view take_value(std::size_t depth_max = std::numeric_limits<std::size_t>::max());

 private:
  std::size_t take_digits(std::uint64_t& number) {
    const char* const start = at_;
    const char* at = start;
    for (; at != end_ && *at >= '0' && *at <= '9'; ++at) number = (number * 10) + static_cast<unsigned>(*at - '0');
    at_ = at;
    return static_cast<std::size_t>(at - start);
  }

  /// Stops at a quote, a backslash, a control character or a byte above 127.
  void skip_plain_ascii() {
    static_assert(std::endian::native == std::endian::little);
    constexpr std::uint64_t ones = 0x0101010101010101U;
    const char* at = at_;
    for (; end_ - at >= 8; at += 8) {
      std::uint64_t word = 0;
      std::memcpy(&word, at, 8);
      // A subtraction borrows only from bytes after the first stop, so the lowest set bit is exact.
      const std::uint64_t stops =
          (word | (word - (ones * ' ')) | ((word ^ (ones * '"')) - ones) | ((word ^ (ones * '\\')) - ones)) &
          (ones << 7U);
      if (stops != 0) {
        at_ = at + (std::countr_zero(stops) / 8);
        return;
      }
    }
    while (at != end_ && static_cast<signed char>(*at) >= ' ' && *at != '"' && *at != '\\') ++at;
    at_ = at;
  }

  bool take_escape_or_utf8();
  bool take_scalar();

  const char* at_;
  const char* end_;
};

}  // namespace moldau::values
