#pragma once

#include <string_view>

namespace moldau::connectors {

/// Decodes one valid UTF-8 sequence.
[[nodiscard]] inline char32_t code_point(std::string_view sequence) {
  char32_t code = static_cast<unsigned char>(sequence[0]) & (sequence.size() == 1 ? 0x7fU : 0x7fU >> sequence.size());
  for (const char byte : sequence.substr(1)) code = code << 6U | (static_cast<unsigned char>(byte) & 0x3fU);
  return code;
}

}  // namespace moldau::connectors
