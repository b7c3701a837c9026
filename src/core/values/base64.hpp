#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/bytes.hpp"

/// Base64 with the standard alphabet (RFC 4648). Header-only, so that the installed libraries can use it without
/// linking the rest of this folder.
namespace moldau::values {

inline constexpr std::string_view base64_alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Appends `bytes`, padded with '='.
inline void append_base64(std::string& to, bytes_view bytes) {
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const std::size_t count = std::min<std::size_t>(3, bytes.size() - i);
    std::uint32_t bits = 0;
    for (std::size_t j = 0; j < 3; ++j) {
      bits = (bits << 8U) | (j < count ? std::to_integer<std::uint32_t>(bytes[i + j]) : 0U);
    }
    for (std::size_t j = 0; j < 4; ++j) to.push_back(j <= count ? base64_alphabet[(bits >> (18 - 6 * j)) & 63U] : '=');
  }
}

[[nodiscard]] inline std::string to_base64(bytes_view bytes) {
  std::string out;
  append_base64(out, bytes);
  return out;
}

/// Returns the decoded bytes, or nothing if `text` isn't base64. Padding may be left out, but must not be wrong.
[[nodiscard]] inline std::optional<std::string> from_base64(std::string_view text) {
  if (text.ends_with('=')) {
    if (text.size() % 4 != 0) return std::nullopt;
    text.remove_suffix(text.ends_with("==") ? 2 : 1);
  }
  if (text.size() % 4 == 1) return std::nullopt;
  std::string out;
  out.reserve(text.size() * 3 / 4);
  std::uint32_t bits = 0;
  unsigned bit_count = 0;
  for (const char letter : text) {
    const std::size_t digit = base64_alphabet.find(letter);
    if (digit == std::string_view::npos) return std::nullopt;
    bits = (bits << 6U) | static_cast<std::uint32_t>(digit);
    bit_count += 6;
    if (bit_count < 8) continue;
    bit_count -= 8;
    out.push_back(static_cast<char>(bits >> bit_count));
  }
  return out;
}

}  // namespace moldau::values
