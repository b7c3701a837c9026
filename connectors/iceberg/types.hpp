#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/connector.hpp"

/// Iceberg's types and schemas, and their JSON.
namespace moldau::connectors::iceberg {

using connect::bad_data;
using connect::fatal;
using connect::schema;
using connect::value;
using connect::value_kind;

enum class type_kind : std::uint8_t {
  boolean,
  int32,
  int64,
  float32,
  float64,
  date,
  time,
  timestamp,
  timestamptz,
  string,
  uuid,
  binary,
  decimal,
  fixed,
  structure,
  list,
  map,
};

inline constexpr std::int32_t decimal_precision_max = 38;

/// A column, or a part of one.
struct field {
  /// 0 until `assign_ids` has run.
  std::int32_t id = 0;
  std::string name = {};
  type_kind kind = type_kind::structure;
  bool is_required = false;
  /// The bytes of a fixed or a uuid.
  std::int32_t length = 0;
  std::int32_t precision = 0;
  std::int32_t scale = 0;
  /// A structure's fields; a list's element; a map's key and value.
  std::vector<field> children = {};
  std::string doc = {};
  /// Further names, from the table's name mapping.
  std::vector<std::string> aliases = {};

  [[nodiscard]] bool is_nested() const { return kind >= type_kind::structure; }
  [[nodiscard]] bool is_floating() const { return kind == type_kind::float32 || kind == type_kind::float64; }

  friend bool operator==(const field&, const field&) = default;
};

struct table_schema {
  std::int32_t id = 0;
  field root = {.is_required = true};
  std::vector<std::int32_t> identifier_ids = {};
};

/// "long", "decimal(9, 2)", "struct".
[[nodiscard]] std::string type_name(const field& of);
/// The fewest bytes that hold every decimal of this precision.
[[nodiscard]] std::int32_t decimal_length(std::int32_t precision);

[[nodiscard]] bool is_same_name(std::string_view a, std::string_view b, bool ignores_case);
/// A structure's own field. An exact match wins. Null if there is none.
[[nodiscard]] const field* find_child(const field& parent, std::string_view name, bool ignores_case);
/// These two search structures only, not lists and maps. `path` is "a.b".
[[nodiscard]] const field* find_by_path(const field& root, std::string_view path, bool ignores_case);
[[nodiscard]] const field* find_by_id(const field& root, std::int32_t id);

/// Numbers the fields below `parent` that have no id, and raises `last_id`.
void assign_ids(field& parent, std::int32_t& last_id);

/// Errors are fatal.
[[nodiscard]] result<table_schema> parse_schema(const value& json);
[[nodiscard]] value schema_json(const table_schema& of);

[[nodiscard]] std::int32_t json_int(const value& number);
/// Errors: text that isn't UTF-8.
[[nodiscard]] result<std::string> json_text(const value& json);

}  // namespace moldau::connectors::iceberg
