#pragma once

#include <string_view>

#include "core/values/change_event.hpp"
#include "moldau/connect/value.hpp"

/// The parts of a source's records from which a sink keeps its copy right.
namespace moldau::values {

/// The header of a row that change data capture sends again after a migration.
inline constexpr std::string_view resent_header = "__moldau.resent";

/// A parameter of a text's schema: the name of its column's type in PostgreSQL, such as "inet".
inline constexpr std::string_view postgres_type_parameter = "moldau.postgres.type";

/// A parameter of a schema that was inferred from a null, and so says nothing about later values.
inline constexpr std::string_view unknown_type_parameter = "moldau.unknown.type";

/// Whether the key and the value are those of a captured TRUNCATE.
[[nodiscard]] inline bool is_truncation(const connect::value& key, const connect::value& content) {
  return key.is_null() && content["op"].text() == "t" && is_change_event(content);
}

}  // namespace moldau::values
