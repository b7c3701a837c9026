#pragma once

#include "mongodb/bson/json.hpp"

namespace moldau::connectors::mongodb {

/// Fills a schema from BSON. Any value suits a string, which then holds its JSON. A structure takes only the fields
/// that it names. Errors: `bad_data` for a missing required field, another type, or a number that would change.
[[nodiscard]] result<value> to_value(const schema& type, const bson_view& from, json_mode mode);

/// Reads the Avro schema of `output.schema.key` or `output.schema.value`. Unlike in Avro, names may have dots, which
/// select nested fields. Errors: `bad_data` for enums, fixed types, recursion, and unions of anything but null and one
/// type.
[[nodiscard]] result<schema> parse_output_schema(std::string_view avro_text);

}  // namespace moldau::connectors::mongodb
