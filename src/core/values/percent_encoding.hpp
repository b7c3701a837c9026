#pragma once

#include <charconv>
#include <cstddef>
#include <string>
#include <string_view>

/// Percent-encoding (RFC 3986). Header-only, so that the installed libraries can use it without linking the rest of
/// this folder.
namespace moldau::values {

/// Writes each byte as %XX, except ASCII letters, digits and the characters in `kept`.
[[nodiscard]] inline std::string percent_encode(std::string_view text, std::string_view kept = "-._~") {
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string out;
  for (const char one : text) {
    if ((one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') || kept.contains(one)) {
      out.push_back(one);
    } else {
      const auto byte = static_cast<unsigned char>(one);
      out += {'%', digits[byte >> 4U], digits[byte & 15U]};
    }
  }
  return out;
}

/// Decodes %XX, and with `plus_is_space` the plus of forms. A malformed escape stays as it is.
[[nodiscard]] inline std::string percent_decode(std::string_view text, bool plus_is_space = false) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const char* const digits = text.data() + i + 1;
    if (text[i] == '%' && i + 2 < text.size() && std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      out.push_back(static_cast<char>(byte));
      i += 2;
    } else {
      out.push_back(plus_is_space && text[i] == '+' ? ' ' : text[i]);
    }
  }
  return out;
}

}  // namespace moldau::values
