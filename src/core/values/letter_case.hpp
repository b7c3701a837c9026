#pragma once

#include <algorithm>
#include <string>
#include <string_view>

/// The case of ASCII letters. Unlike `std::tolower`, these ignore the locale, which a user's program may have set.
/// Header-only, so that the installed libraries can use it without linking the rest of this folder.
namespace moldau::values {

[[nodiscard]] constexpr char to_lower(char letter) {
  return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
}

[[nodiscard]] constexpr char to_upper(char letter) {
  return letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 'a' + 'A') : letter;
}

[[nodiscard]] inline std::string lower_case(std::string_view text) {
  std::string out(text);
  for (char& letter : out) letter = to_lower(letter);
  return out;
}

[[nodiscard]] inline std::string upper_case(std::string_view text) {
  std::string out(text);
  for (char& letter : out) letter = to_upper(letter);
  return out;
}

[[nodiscard]] inline bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](char left, char right) { return to_lower(left) == to_lower(right); });
}

}  // namespace moldau::values
