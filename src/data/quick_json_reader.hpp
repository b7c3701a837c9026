#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "data/json.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::data {

/// Reads the JSON of ordinary records in one pass, without the general parser's copies. It gives up at errors, `\u`
/// escapes, repeated names, wide objects and deep nesting: the general parser then reads the text or names its error.
///
/// `ReadNumber` turns the text of a valid number into a `std::optional<connect::value>`.
template <typename ReadNumber>
class quick_json_reader {
 public:
  quick_json_reader(std::string_view text, ReadNumber read_number)
      : rest_(text), read_number_(std::move(read_number)) {}

  [[nodiscard]] std::optional<connect::value> read() {
    connect::value document;
    if (!read_value(document, 0)) return std::nullopt;
    skip_space();
    return rest_.empty() ? std::optional(std::move(document)) : std::nullopt;
  }

 private:
  using value = connect::value;
  static constexpr int depth_max = 32;
  /// Repeated names are found by a linear search.
  static constexpr std::size_t members_max = 64;
  static constexpr std::size_t usual_size = 16;

  void skip_space() {
    while (!rest_.empty() && (rest_[0] == ' ' || rest_[0] == '\n' || rest_[0] == '\r' || rest_[0] == '\t')) {
      rest_.remove_prefix(1);
    }
  }
  bool take(char letter) {
    if (!rest_.starts_with(letter)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  bool take_after_space(char letter) {
    skip_space();
    return take(letter);
  }
  bool take_digits() {
    const std::size_t before = rest_.size();
    while (!rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9') rest_.remove_prefix(1);
    return rest_.size() < before;
  }
  bool read_word(std::string_view word, value meaning, value& to) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    to = std::move(meaning);
    return true;
  }

  bool read_value(value& to, int depth) {
    if (take_after_space('"')) return read_string(to);
    if (take('{')) return depth < depth_max && read_object(to, depth + 1);
    if (take('[')) return depth < depth_max && read_array(to, depth + 1);
    if (rest_.starts_with('t')) return read_word("true", true, to);
    if (rest_.starts_with('f')) return read_word("false", false, to);
    if (rest_.starts_with('n')) return read_word("null", {}, to);
    return read_number(to);
  }

  bool read_number(value& to) {
    const std::string_view start = rest_;
    take('-');
    if (!take('0') && !take_digits()) return false;
    if (take('.') && !take_digits()) return false;
    if (take('e') || take('E')) {
      if (!take('+')) take('-');
      if (!take_digits()) return false;
    }
    std::optional<value> number = read_number_(start.substr(0, start.size() - rest_.size()));
    if (!number) return false;
    to = *std::move(number);
    return true;
  }

  /// Starts after the opening quote.
  bool read_string(value& to) {
    unescaped_.clear();
    while (true) {
      const std::string_view plain = rest_.substr(0, plain_json_length(rest_));
      if (!connect::is_utf8(plain)) return false;
      rest_.remove_prefix(plain.size());
      if (take('"')) {
        to = unescaped_.empty() ? value(plain) : value(unescaped_.append(plain));
        return true;
      }
      if (!take('\\') || rest_.empty()) return false;
      const std::size_t escape = std::string_view("btnfr\"\\/").find(rest_[0]);
      if (escape == std::string_view::npos) return false;
      unescaped_.append(plain).push_back("\b\t\n\f\r\"\\/"[escape]);
      rest_.remove_prefix(1);
    }
  }

  bool read_object(value& to, int depth) {
    const std::size_t first = entries_.size();
    entries_.reserve(usual_size);
    for (bool is_closed = take_after_space('}'); !is_closed;) {
      value name;
      value item;
      if (!take_after_space('"') || !read_string(name) || !take_after_space(':')) return false;
      const auto earlier = std::span(entries_).subspan(first);
      const auto has_name = [&](const value::entry& entry) { return entry.first.text() == name.text(); };
      if (earlier.size() == members_max || std::ranges::any_of(earlier, has_name)) return false;
      if (!read_value(item, depth)) return false;
      entries_.emplace_back(std::move(name), std::move(item));
      is_closed = take_after_space('}');
      if (!is_closed && !take(',')) return false;
    }
    to = value::map(std::span(entries_).subspan(first));
    entries_.resize(first);
    return true;
  }

  bool read_array(value& to, int depth) {
    const std::size_t first = items_.size();
    items_.reserve(usual_size);
    for (bool is_closed = take_after_space(']'); !is_closed;) {
      value item;
      if (!read_value(item, depth)) return false;
      items_.push_back(std::move(item));
      is_closed = take_after_space(']');
      if (!is_closed && !take(',')) return false;
    }
    to = value::array(std::span(items_).subspan(first));
    items_.resize(first);
    return true;
  }

  std::string_view rest_;
  ReadNumber read_number_;
  /// The members of all open objects and arrays, the innermost last.
  std::vector<value::entry> entries_;
  std::vector<value> items_;
  std::string unescaped_;
};

}  // namespace moldau::data
