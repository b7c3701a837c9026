#pragma once

#include <optional>
#include <string>

#include "core/schema/formats/parsed_schema.hpp"

/// Other forms in which a subject may hold a schema.
namespace moldau::schema {

/// An Avro schema with the types of its references written out. Errors: it would be nested too deeply.
[[nodiscard]] result<std::string> resolved_avro_text(const parsed_schema& avro, bool normalize);

/// As `from_json`, but for Avro's own JSON encoding, in which bytes are text with one character for each.
[[nodiscard]] result<void> from_avro_json(const parsed_schema& avro, std::string_view json, std::string& to);

/// A second Protobuf schema for Connect's data, which isn't compatible with that of `definition_for`. For a struct it
/// is the schema of earlier releases: no package, other names of messages, and `map<>`. For a single value it is all of
/// wrappers.proto, which Confluent's converter registers. Nothing if the data has no such schema.
[[nodiscard]] std::optional<definition> alternative_protobuf_definition(const connect::schema& shape,
                                                                        const connect_options& options);

}  // namespace moldau::schema
