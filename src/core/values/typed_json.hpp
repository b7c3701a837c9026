#pragma once

#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// Schemas and their values in the JSON of Kafka's JsonConverter. Parse that JSON with `json_fractions::decimal`.
/// `replaces_null` turns a null into its field's default. Errors are `bad_data`.
namespace moldau::values {

[[nodiscard]] std::string_view json_type_name(connect::schema_type type);
[[nodiscard]] bool is_json_type_name(std::string_view name);

[[nodiscard]] result<connect::schema> schema_from_json(const connect::value& json, bool replaces_null);
[[nodiscard]] result<connect::value> value_from_json(const connect::schema& type, const connect::value& json,
                                                     bool replaces_null);

}  // namespace moldau::values
