#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>

#include "sql/query/topic_layout.hpp"

/// An input's columns in a stored definition. Enumerations are stored by name.
namespace moldau::views {

[[nodiscard]] nlohmann::json write_layout(const sql::topic_layout& from);
/// Throws `std::exception` if the JSON is malformed.
[[nodiscard]] sql::topic_layout read_layout(const nlohmann::json& from, std::string_view topic,
                                            const std::optional<schema::registry_client>& registry);

}  // namespace moldau::views
