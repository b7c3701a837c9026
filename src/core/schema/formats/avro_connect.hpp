#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/schema/avro_codec.hpp"
#include "core/schema/formats/parsed_schema.hpp"

/// The mapping between Avro and Connect that Confluent's AvroConverter has.
namespace moldau::schema::avro {

inline constexpr std::string_view default_record_name = "io.confluent.connect.avro.ConnectDefault";
inline constexpr std::string_view map_entry_name = "io.confluent.connect.avro.MapEntry";
inline constexpr std::string_view anything_name = "io.confluent.connect.avro.Anything";
inline constexpr std::string_view enum_parameter = "io.confluent.connect.avro.Enum";
inline constexpr std::string_view fixed_size_parameter = "connect.fixed.size";

/// An Avro type with the Connect schema of its values.
struct connect_plan {
  const type* avro = nullptr;
  connect::schema shape = {};
  connect::value_kind kind = connect::value_kind::null;
  std::int32_t scale = 0;
  /// Fields, branches, an item, or a key and a value.
  std::vector<connect_plan> children = {};
};

[[nodiscard]] result<connect_plan> make_connect_plan(const type& root, const connect_options& options);
[[nodiscard]] result<connect::value> decode_for_connect(const connect_plan& plan, bytes_view payload,
                                                        const connect_options& options);

/// The schema for an object container file. Unlike in `avro_text_for`, an enum or a fixed type keeps its name when its
/// fields have different defaults, so the producer's own schema can read the file.
[[nodiscard]] result<std::string> file_schema_text(const connect::schema& shape, const connect_options& options);

/// Data without a schema travels as the record `Anything`; these convert from and to its generic value.
[[nodiscard]] result<connect::value> to_anything(const connect::value& from);
[[nodiscard]] connect::value from_anything(const connect::value& record);

}  // namespace moldau::schema::avro
