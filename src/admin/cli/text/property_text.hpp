#pragma once

#include <string>
#include <string_view>

namespace moldau::cli {

/// The value as a properties file must spell it.
[[nodiscard]] inline std::string escape_property_value(std::string_view value) {
  std::string out;
  for (const char letter : value) {
    constexpr std::string_view special = "\\\n\r\t\f";
    constexpr std::string_view escaped = "\\nrtf";
    const std::size_t at = special.find(letter);
    if (at != std::string_view::npos || (letter == ' ' && out.empty())) out += '\\';
    out += at == std::string_view::npos ? letter : escaped[at];
  }
  return out;
}

}  // namespace moldau::cli
