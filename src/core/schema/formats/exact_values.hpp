#pragma once

#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/parsed_schema.hpp"

/// Mappings to Connect's data for the record reader. Confluent's converters drop the unit of a time that is finer than
/// milliseconds, or refuse it. These give it one of Debezium's types.
///
/// Their shapes may be open: a recursive part, Protobuf's `Struct` and an undeclared property have no schema in them.
/// Such a part's value is a structure with a shape of its own, or plain JSON. Connectors expect no open shapes.
namespace moldau::schema {

[[nodiscard]] const avro::type& avro_root_of(const parsed_schema& avro);
[[nodiscard]] result<avro::connect_plan> make_exact_avro_plan(const avro::type& root);

/// Also maps uint64 to a decimal.
[[nodiscard]] result<connect::typed_value> exact_protobuf_value(parsed_schema& protobuf, bytes_view payload);
/// The shape of the first message.
[[nodiscard]] result<connect::schema> exact_protobuf_shape(parsed_schema& protobuf);

struct exact_json {
  connect::typed_value content;
  /// Whether the structures of the value have fields that the schema lacks.
  bool has_undeclared = false;
};
/// As `to_connect`, but it keeps undeclared properties.
[[nodiscard]] result<exact_json> exact_json_value(parsed_schema& json, bytes_view payload);
/// The shape that `to_connect` gives, which is exact already.
[[nodiscard]] result<connect::schema> json_schema_shape(parsed_schema& json);

[[nodiscard]] bool is_open_shape(const connect::schema& shape);

}  // namespace moldau::schema
