#pragma once

#include <string_view>

namespace moldau::connectors {

/// Whether a number in text has leading zeros, a plus sign or white space. A numeric column would lose those, so "007"
/// and "7" would become the same value.
[[nodiscard]] constexpr bool is_padded_number(std::string_view text) {
  if (text.starts_with('+') || text.find_first_of(" \t\r\n") != std::string_view::npos) return true;
  if (text.starts_with('-')) text.remove_prefix(1);
  return text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9';
}

}  // namespace moldau::connectors
