#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

/// Finds the strings and brackets of JSON that may be invalid or incomplete, in linear time and without memory.
namespace moldau::values {

class json_nesting {
 public:
  /// Takes the next byte. Returns false if it belongs to a string, as both quotes do.
  bool add(char letter) {
    if (is_in_string_) {
      is_in_string_ = is_escaped_ || letter != '"';
      is_escaped_ = !is_escaped_ && letter == '\\';
      return false;
    }
    is_in_string_ = letter == '"';
    if (letter == '{' || letter == '[') ++depth_;
    if ((letter == '}' || letter == ']') && depth_ > 0) --depth_;
    return !is_in_string_;
  }

  /// The number of open arrays and objects.
  [[nodiscard]] std::size_t depth() const { return depth_; }
  [[nodiscard]] bool is_in_string() const { return is_in_string_; }
  [[nodiscard]] bool is_at_top_level() const { return depth_ == 0 && !is_in_string_; }

 private:
  std::size_t depth_ = 0;
  bool is_in_string_ = false;
  bool is_escaped_ = false;
};

/// The length of the string, array or object with which `text` begins; all of `text` if it doesn't end.
[[nodiscard]] inline std::size_t enclosed_json_length(std::string_view text) {
  json_nesting nesting;
  for (std::size_t i = 0; i < text.size(); ++i) {
    nesting.add(text[i]);
    if (nesting.is_at_top_level()) return i + 1;
  }
  return text.size();
}

/// Upper bounds for the tree that a parser builds from a text.
struct json_shape {
  /// Levels of arrays and objects.
  std::size_t depth = 0;
  std::size_t values = 0;
};

[[nodiscard]] inline json_shape measure_json(std::string_view text) {
  json_shape out{.values = text.empty() ? 0U : 1U};
  json_nesting nesting;
  for (const char letter : text) {
    if (nesting.add(letter) && (letter == ',' || letter == '[' || letter == '{')) ++out.values;
    out.depth = std::max(out.depth, nesting.depth());
  }
  return out;
}

}  // namespace moldau::values
