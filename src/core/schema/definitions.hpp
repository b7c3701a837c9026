#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/definition.hpp"

/// Definitions as the REST API and the `_schemas` topic write them, and their references.
namespace moldau::schema {

using json_members = std::vector<connect::value::entry>;

/// "AVRO", "JSON" or "PROTOBUF".
[[nodiscard]] std::string_view name(format type);
[[nodiscard]] std::optional<format> format_named(std::string_view text);

/// Reads `schema`, `schemaType` and `references` of an object. Errors: `invalid_argument`.
[[nodiscard]] result<definition> read_definition(const connect::value& json);
/// Adds those members.
void add_definition(json_members& to, const definition& schema);
[[nodiscard]] std::string definition_json(const definition& schema);

/// Nothing unless it is a whole number from 0 to 2^31 - 1.
[[nodiscard]] std::optional<std::int32_t> read_count(const connect::value& json);

/// Whether a JSON value holds anything but nulls, empty objects and empty arrays.
[[nodiscard]] bool has_content(const connect::value& json);

/// Orders the members of all objects by name.
[[nodiscard]] connect::value with_sorted_members(const connect::value& json);

/// Encodes a subject for a path.
[[nodiscard]] std::string percent_encoded(std::string_view text);

/// A name of ASCII letters, digits and underscores, as Confluent's `scrub.invalid.names` makes it.
[[nodiscard]] std::string scrubbed_name(std::string_view name);

/// Follows references; each dependency comes before its users. The first reference of a name counts.
/// Errors: those of `fetch`; `invalid_argument` past a limit, or for a schema of another format.
[[nodiscard]] result<std::vector<dependency>> resolve_references(
    const definition& schema, const std::function<result<definition>(const reference&)>& fetch);

}  // namespace moldau::schema
