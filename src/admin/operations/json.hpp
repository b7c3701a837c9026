#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>

namespace moldau::operations {

using json = nlohmann::json;

/// Bytes that aren't UTF-8 become U+FFFD.
[[nodiscard]] inline std::string json_text(const json& value) {
  return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

template <typename T>
[[nodiscard]] json or_null(const std::optional<T>& value) {
  return value ? json(*value) : json();
}
[[nodiscard]] inline json or_null(const std::string& text) {
  return text.empty() ? json() : json(text);
}

/// A 64-bit number as a string, which JavaScript can't round.
[[nodiscard]] inline json exact(std::optional<std::int64_t> number) {
  return number ? json(std::to_string(*number)) : json();
}

/// A member of another server's JSON; null if there is none.
[[nodiscard]] inline const json& member(const json& object, const std::string& name) {
  static const json missing;
  const auto found = object.find(name);
  return found == object.end() ? missing : *found;
}
[[nodiscard]] inline std::string text_member(const json& object, const std::string& name) {
  const json& value = member(object, name);
  return value.is_string() ? value.get<std::string>() : std::string();
}

}  // namespace moldau::operations
