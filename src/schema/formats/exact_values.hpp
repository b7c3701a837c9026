#pragma once

#include "schema/formats/avro_connect.hpp"
#include "schema/formats/parsed_schema.hpp"

/// Mappings to Connect's data for the record reader. Confluent's converters drop the unit of a time that is finer than
/// milliseconds, or refuse it. These give it one of Debezium's types.
namespace moldau::schema {

[[nodiscard]] const avro::type& avro_root_of(const parsed_schema& avro);
[[nodiscard]] result<avro::connect_plan> make_exact_avro_plan(const avro::type& root);

/// Also maps uint64 to a decimal.
[[nodiscard]] result<connect::typed_value> exact_protobuf_value(parsed_schema& protobuf, bytes_view payload);
/// The shape of the first message.
[[nodiscard]] result<connect::schema> exact_protobuf_shape(parsed_schema& protobuf);

/// The shape that `to_connect` gives, which is exact already.
[[nodiscard]] result<connect::schema> json_schema_shape(parsed_schema& json);

}  // namespace moldau::schema
