#pragma once

#include <charconv>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

/// Bytes as pairs of hexadecimal digits. Header-only, so that the installed libraries can use it without linking the
/// rest of this folder. It runs for each record, where `std::format` is too slow.
namespace moldau::values {

/// Appends digits in lower case.
inline void append_hex(std::string& to, std::string_view bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::size_t at = to.size();
  to.resize(at + (2 * bytes.size()));
  for (const char one : bytes) {
    to[at++] = digits[static_cast<unsigned char>(one) >> 4U];
    to[at++] = digits[static_cast<unsigned char>(one) & 15U];
  }
}

[[nodiscard]] inline std::string to_hex(std::string_view bytes) {
  std::string out;
  append_hex(out, bytes);
  return out;
}

/// Returns the decoded bytes, or nothing unless `text` is pairs of digits in either case.
[[nodiscard]] inline std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string out(text.size() / 2, '\0');
  for (std::size_t i = 0; i < out.size(); ++i) {
    const char* const pair = &text[2 * i];
    unsigned char byte = 0;
    if (std::from_chars(pair, pair + 2, byte, 16).ptr != pair + 2) return std::nullopt;
    out[i] = static_cast<char>(byte);
  }
  return out;
}

}  // namespace moldau::values
