#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

namespace moldau::sql {

/// Removes the middle of a message that quotes a huge value. The cause comes first, and the remedy last.
[[nodiscard]] inline std::string shorten_error_text(std::string message) {
  constexpr std::size_t kept_bytes = 500;
  if (message.size() <= 8 * kept_bytes) return message;
  const auto next_letter = [&](std::size_t at) {
    while (at < message.size() && (static_cast<unsigned char>(message[at]) & 0xc0U) == 0x80U) ++at;
    return at;
  };
  return message.substr(0, next_letter(kept_bytes)) + " ... " +
         message.substr(next_letter(message.size() - kept_bytes));
}

/// Prepares DuckDB's message for the person who typed a statement. It removes an excerpt of SQL that isn't in `typed`,
/// and shortens a message that quotes a huge value.
[[nodiscard]] inline std::string tidy_error_text(std::string message, std::string_view typed) {
  constexpr std::size_t none = std::string::npos;
  const std::size_t label = message.rfind("\nLINE ");
  const std::size_t colon = message.find(": ", label);
  if (const std::size_t end = message.find('\n', colon); end != none) {
    std::string_view excerpt = std::string_view(message).substr(colon + 2, end - colon - 2);
    if (excerpt.starts_with("...")) excerpt.remove_prefix(3);
    if (excerpt.ends_with("...")) excerpt.remove_suffix(3);
    // The next line points into the excerpt.
    const std::size_t first = message.find_last_not_of('\n', label) + 1;
    if (!typed.contains(excerpt)) message.erase(first, std::min(message.find('\n', end + 1), message.size()) - first);
  }
  return shorten_error_text(std::move(message));
}

}  // namespace moldau::sql
