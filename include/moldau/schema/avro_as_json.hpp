#pragma once

#include <functional>
#include <string>

#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::schema {

/// Returns a function that turns Avro in Confluent's format into plain JSON, for `streams::row_options::registry`.
/// It also reads data with a JSON Schema, without validating it.
/// Decimals become numbers, and dates and times become ISO 8601 text, also those of Debezium.
///
/// Any thread may call the function. It blocks while it asks the registry for a new schema.
/// Errors: those of `registry_client`; `errc::invalid_argument` for a schema of Protobuf, or recursive Avro;
/// `errc::malformed` for data that doesn't fit its schema.
[[nodiscard]] MOLDAU_API std::function<result<std::string>(bytes_view)> avro_as_json(registry_client registry);

}  // namespace moldau::schema
