#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/schema/formats/avro_connect.hpp"
#include "core/schema/formats/parsed_schema.hpp"

/// The facts by which Avro and Protobuf relate the versions of a schema. A shape of exact_values.hpp has only names.
namespace moldau::schema {

enum class described_kind : std::uint8_t { plain, enumeration, list, map, record, oneof, avro_union };

struct described_type;

/// A field, a member of a oneof, or a branch of a union.
struct described_field {
  std::string name;
  const described_type* type = nullptr;
  /// Protobuf's field number; otherwise 0.
  std::int32_t number = 0;
  /// Avro's earlier names. A branch also lists the types that are promoted to it.
  std::vector<std::string> aliases = {};
  /// Avro's default or Protobuf's zero value. It may be null.
  std::optional<connect::value> when_absent = {};
};

struct described_type {
  described_kind kind = described_kind::plain;
  /// The shape of its values. A recursive part and Protobuf's `Struct` have none there.
  connect::schema shape = {};
  /// Avro: the name without its namespace, or "int", "array" and so on. Protobuf: the encoding, such as "varint".
  std::string label = {};
  /// Other labels that Avro resolves to this type.
  std::vector<std::string> aliases = {};
  /// In the order of the shape's fields.
  std::vector<described_field> fields = {};
  /// Of a list or a map.
  const described_type* items = nullptr;
  /// The values of a Protobuf enum, by number.
  std::map<std::int32_t, std::string> symbols = {};
};

/// A record's type with all that it uses. Immutable.
struct type_description {
  /// The first is the record's type. They may refer to each other in cycles.
  std::deque<described_type> types = {};
  bool is_protobuf = false;
  /// Whether one of Connect's converters has generated the schema.
  bool is_generated = false;
};

[[nodiscard]] std::shared_ptr<const type_description> describe_avro(const avro::connect_plan& exact_plan);
/// `message` is a full name; empty for the first message. Null if the schema lacks it, or it has no shape.
[[nodiscard]] std::shared_ptr<const type_description> describe_protobuf(parsed_schema& protobuf,
                                                                        std::string_view message);

}  // namespace moldau::schema
