#include "core/values/typed_json.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/numbers.hpp"
#include "core/values/quick_typed_json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::values {

using connect::bad_data;
using connect::schema;
using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

constexpr std::array<std::string_view, 13> json_type_names = {
    "", "boolean", "int8", "int16", "int32", "int64", "float", "double", "string", "bytes", "array", "map", "struct"};

std::unexpected<error> wrong_type(const schema& type, const value& json) {
  return bad_data("the value " + to_json(json).substr(0, 100) + " doesn't fit the schema's type " +
                  std::string(type.name().empty() ? json_type_name(type.type()) : type.name()));
}

result<value> read_bytes(const schema& type, const value& json) {
  const auto bytes = json.kind() == value_kind::string ? from_base64(json.text()) : std::nullopt;
  if (!bytes) return wrong_type(type, json);
  return value::bytes(as_bytes(*bytes));
}

/// Where Java would cut a fraction off, wrap a number or read text as 0, this refuses.
result<value> read_number(const schema& type, const value& json) {
  const schema_type as = type.type();
  const bool is_float = as == schema_type::float32 || as == schema_type::float64;
  const std::string_view text = json.text();
  if (is_float && (text == "NaN" || text == "Infinity" || text == "-Infinity")) return parse_number(text, as);
  const bool is_number = json.kind() == value_kind::int64 || json.kind() == value_kind::float64 ||
                         (json.kind() == value_kind::decimal && (is_float || !has_fraction(json)));
  if (!is_number) return wrong_type(type, json);
  return convert_number(json, as);
}

result<value> read_logical(value_kind kind, const schema& type, const value& json) {
  if (kind == value_kind::decimal) {
    const bool is_number =
        json.kind() == value_kind::decimal || json.kind() == value_kind::int64 || json.kind() == value_kind::float64;
    // The parser turns 5E+2 into 500, which has another scale.
    if (is_number && type.scale() < 0) {
      if (auto scaled = connect::parse_decimal(java_text(json), type.scale())) return scaled;
    }
    if (json.kind() == value_kind::decimal) return json;
    if (is_number) return connect::parse_decimal(java_text(json));
    MOLDAU_TRY_ASSIGN(const value unscaled, read_bytes(type, json));
    if (unscaled.bytes().empty()) return wrong_type(type, json);
    return value::decimal(unscaled.bytes(), type.scale());
  }
  if (json.kind() != value_kind::int64) return wrong_type(type, json);
  if (kind == value_kind::timestamp) return value::timestamp(json.integer());
  MOLDAU_TRY_ASSIGN(const value count, convert_number(json, schema_type::int32));
  const auto number = static_cast<std::int32_t>(count.integer());
  return kind == value_kind::date ? value::date(number) : value::time(number);
}

result<void> check_schema(const schema& type) {
  if (type.name() == connect::decimal_name) {
    const auto scale = connect::detail::parse<std::int32_t>(type.parameter("scale").value_or("0"));
    if (!scale || std::abs(std::int64_t{*scale}) > connect::decimal_digits_max)
      return bad_data("a decimal's scale is invalid");
  }
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (!names.insert(type.field_name(i)).second) {
      return bad_data("a schema has the field '" + std::string(type.field_name(i)) + "' twice");
    }
  }
  return {};
}

result<value> read_map(const schema& type, const value& json, bool replaces_null) {
  std::vector<value::entry> entries;
  const schema& items = type.items();
  if (type.keys().type() == schema_type::string) {
    if (json.kind() != value_kind::map) return bad_data("maps with text keys should be JSON objects");
    for (std::size_t i = 0; i < json.map_size(); ++i) {
      MOLDAU_TRY_ASSIGN(value item, value_from_json(items, json.map_value(i), replaces_null));
      entries.emplace_back(json.map_key(i), std::move(item));
    }
    return value::map(entries);
  }
  if (json.kind() != value_kind::array) return bad_data("maps with other keys than text should be JSON arrays");
  for (const value& pair : json.items()) {
    if (pair.items().size() != 2) return bad_data("an entry of a map should be an array of two");
    MOLDAU_TRY_ASSIGN(value key, value_from_json(type.keys(), pair.items()[0], replaces_null));
    MOLDAU_TRY_ASSIGN(value item, value_from_json(items, pair.items()[1], replaces_null));
    entries.emplace_back(std::move(key), std::move(item));
  }
  return value::map(entries);
}

}  // namespace

std::string_view json_type_name(schema_type type) {
  return json_type_names[static_cast<std::size_t>(type)];
}

bool is_json_type_name(std::string_view name) {
  return !name.empty() && std::ranges::find(json_type_names, name) != json_type_names.end();
}

result<schema> schema_from_json(const value& json, bool replaces_null) {
  const value& type = json["type"];
  if (type.kind() != value_kind::string) return bad_data("a schema must contain 'type'");
  const auto found = std::ranges::find(json_type_names, type.text());
  if (found == json_type_names.end() || found == json_type_names.begin()) {
    return bad_data("a schema has the unknown type '" + std::string(type.text()) + "'");
  }
  connect::schema_parts out{.type = static_cast<schema_type>(found - json_type_names.begin())};
  const auto part = [&](std::string_view name) -> result<schema> {
    if (json[name].is_null()) return bad_data("a schema lacks '" + std::string(name) + "'");
    return schema_from_json(json[name], replaces_null);
  };
  if (out.type == schema_type::array) {
    MOLDAU_TRY_ASSIGN(out.items, part("items"));
  } else if (out.type == schema_type::map) {
    MOLDAU_TRY_ASSIGN(out.keys, part("keys"));
    MOLDAU_TRY_ASSIGN(out.items, part("values"));
  } else if (out.type == schema_type::structure) {
    if (json["fields"].kind() != value_kind::array) return bad_data("a struct's schema needs an array 'fields'");
    for (const value& field : json["fields"].items()) {
      if (field["field"].kind() != value_kind::string) return bad_data("a struct's field must have a 'field' name");
      MOLDAU_TRY_ASSIGN(schema field_type, schema_from_json(field, replaces_null));
      out.fields.emplace_back(field["field"].text(), std::move(field_type));
    }
  }
  out.is_optional = json["optional"].boolean();
  out.name = json["name"].text();
  out.doc = json["doc"].text();
  if (json["version"].kind() == value_kind::int64) out.version = static_cast<std::int32_t>(json["version"].integer());
  const value& parameters = json["parameters"];
  for (std::size_t i = 0; i < parameters.map_size(); ++i) {
    if (parameters.map_value(i).kind() != value_kind::string) return bad_data("a schema's parameters must be text");
    out.parameters.emplace_back(parameters.map_key(i).text(), parameters.map_value(i).text());
  }
  MOLDAU_TRY(check_schema(schema(out)));
  const value& instead = json["default"];
  if (!instead.is_null()) {
    MOLDAU_TRY_ASSIGN(out.default_value, value_from_json(schema(out), instead, replaces_null));
  }
  return schema(out);
}

result<value> value_from_json(const schema& type, const value& json, bool replaces_null) {
  if (json.is_null()) {
    if (const auto instead = type.default_value(); instead && replaces_null) return *instead;
    if (type.is_optional()) return value();
    return bad_data("a null for a required " + std::string(json_type_name(type.type())) + " field");
  }
  const value_kind kind = kind_of(type);
  switch (kind) {
    case value_kind::boolean:
    case value_kind::string:
      if (json.kind() != kind) return wrong_type(type, json);
      return json;
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::int64:
    case value_kind::float32:
    case value_kind::float64:
      return read_number(type, json);
    case value_kind::bytes:
      return read_bytes(type, json);
    case value_kind::array: {
      if (json.kind() != value_kind::array) return bad_data("an array's schema, but no array");
      std::vector<value> items;
      for (const value& one : json.items()) {
        MOLDAU_TRY_ASSIGN(value item, value_from_json(type.items(), one, replaces_null));
        items.push_back(std::move(item));
      }
      return value::array(items);
    }
    case value_kind::map:
      return read_map(type, json, replaces_null);
    case value_kind::structure: {
      if (json.kind() != value_kind::map) return bad_data("structs should be JSON objects");
      std::vector<value> fields;
      for (std::size_t i = 0; i < type.field_count(); ++i) {
        auto field = value_from_json(type.field_type(i), json[type.field_name(i)], replaces_null);
        if (!field) return bad_data("field '" + std::string(type.field_name(i)) + "': " + field.error().message);
        fields.push_back(*std::move(field));
      }
      return value::structure(type, fields);
    }
    default:
      return read_logical(kind, type, json);
  }
}

}  // namespace moldau::values
