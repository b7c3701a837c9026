#pragma once

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

/// Reads fields of JSON from outside, where anything may have another type than expected.
namespace moldau::security::oauth {

/// Empty unless `object` is an object and the field is a string.
[[nodiscard]] inline std::string text_field(const nlohmann::json& object, const std::string& key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

/// A number of seconds as milliseconds, clamped so that sums can't overflow.
[[nodiscard]] inline std::optional<std::int64_t> seconds_field_ms(const nlohmann::json& object,
                                                                  const std::string& key) {
  const auto found = object.find(key);
  if (found == object.end() || !found->is_number()) return std::nullopt;
  return static_cast<std::int64_t>(std::clamp(found->get<double>(), 0.0, 1e12) * 1000);
}

}  // namespace moldau::security::oauth
