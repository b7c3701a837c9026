#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace moldau::connectors::search {

/// Null if there is no such member.
[[nodiscard]] inline nlohmann::json member(const nlohmann::json& object, const std::string& name) {
  return object.is_object() ? object.value(name, nlohmann::json()) : nlohmann::json();
}

}  // namespace moldau::connectors::search
