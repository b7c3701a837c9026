#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "core/schema/formats/parsed_schema.hpp"

/// Each format's entry points, and what their mappings to Connect share.
namespace moldau::schema {

using parse_result = result<std::unique_ptr<parsed_schema>>;

[[nodiscard]] parse_result parse_avro(std::string_view text, std::span<const dependency> dependencies);
[[nodiscard]] parse_result parse_json_schema(std::string_view text, std::span<const dependency> dependencies);
[[nodiscard]] parse_result parse_protobuf(std::string_view text, std::span<const dependency> dependencies);

[[nodiscard]] result<std::string> avro_text_for(const connect::schema& shape, const connect_options& options);
[[nodiscard]] result<std::string> json_schema_text_for(const connect::schema& shape, const connect_options& options);
[[nodiscard]] result<std::string> protobuf_text_for(const connect::schema& shape, const connect_options& options);

inline constexpr std::string_view precision_parameter = "connect.decimal.precision";

/// The kind of the values of that shape: a logical type counts only on its own base type.
[[nodiscard]] connect::value_kind kind_of_values(const connect::schema& shape);
/// Errors: a decimal whose scale is no number, or absurd.
[[nodiscard]] result<connect::schema> checked_shape(const connect::schema_parts& parts);
/// A whole number as an integer, date, time or timestamp of that kind. Errors: it doesn't fit.
[[nodiscard]] result<connect::value> integer_as(connect::value_kind kind, std::int64_t number);
/// The same number with another scale. Errors: digits would be lost.
[[nodiscard]] result<connect::value> rescaled(const connect::value& decimal, std::int32_t scale);

/// A shape's parameters as a JSON object, and back.
[[nodiscard]] connect::value parameters_json(const connect::schema& shape);
void read_parameters(const connect::value& json, connect::schema_parts& into);

/// The error for a schema that is recursive, or too large when its names are expanded.
[[nodiscard]] std::unexpected<error> too_complex_for_connect();

}  // namespace moldau::schema
