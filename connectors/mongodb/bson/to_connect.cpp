#include "mongodb/bson/to_connect.hpp"

#include <cmath>
#include <map>

#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

std::unexpected<error> type_mismatch(const bson_view& from) {
  return bad_data("The value of the field '" + std::string(from.name) + "' doesn't fit the type in the schema");
}

result<value> to_text_value(const bson_view& from, json_mode mode) {
  if (from.is_string()) {
    if (!connect::is_utf8(from.text())) return bad_data("The document has text that isn't UTF-8");
    return value(from.text());
  }
  MOLDAU_TRY_ASSIGN(const std::string json, to_json(from, {.mode = mode}));
  return value(json.starts_with('"') ? std::string_view(json).substr(1, json.size() - 2) : json);
}

result<value> to_number_value(const schema& type, const bson_view& from) {
  const bool is_double = from.type == bson_type::float64;
  if (!from.is_integer() && !is_double && from.type != bson_type::date && from.type != bson_type::timestamp) {
    return type_mismatch(from);
  }
  const std::int64_t integer = from.type == bson_type::timestamp
                                   ? std::int64_t{load_number<std::uint32_t>(from.bytes.substr(4))} * 1000
                                   : from.integer();
  const double number = is_double ? load_number<double>(from.bytes) : static_cast<double>(integer);
  if (type.type() == schema_type::float32 || type.type() == schema_type::float64) {
    if (!is_double && static_cast<long double>(number) != static_cast<long double>(integer)) return type_mismatch(from);
    if (type.type() == schema_type::float64) return value(number);
    if (std::isfinite(number) && std::abs(number) > std::numeric_limits<float>::max()) return type_mismatch(from);
    return value(static_cast<float>(number));
  }
  if (number != static_cast<double>(integer)) return type_mismatch(from);
  if (type.type() == schema_type::int64) {
    return type.name() == connect::timestamp_name ? value::timestamp(integer) : value(integer);
  }
  if (!std::in_range<std::int32_t>(integer)) return type_mismatch(from);
  return value(static_cast<std::int32_t>(integer));
}

result<value> to_bytes_value(const schema& type, const bson_view& from) {
  if (type.name() == connect::decimal_name && from.type == bson_type::decimal128) {
    return connect::parse_decimal(decimal128_text(from.bytes), type.scale());
  }
  if (from.type == bson_type::binary) return value::bytes(as_bytes(from.binary()));
  if (!from.is_string() && !from.is_document()) return type_mismatch(from);
  return value::bytes(as_bytes(from.is_string() ? from.text() : from.bytes));
}

result<value> to_structure_value(const schema& type, const bson_view& from, json_mode mode) {
  if (std::string_view rest = from.bytes; from.type == bson_type::regex && type.name().ends_with(".regex")) {
    const std::string_view pattern = take_until(rest, '\0');
    return value::structure(type, {pattern, take_until(rest, '\0')});
  }
  if (from.type == bson_type::decimal128 && type.name().ends_with(".VariableScaleDecimal")) {
    MOLDAU_TRY_ASSIGN(const value number, connect::parse_decimal(decimal128_text(from.bytes)));
    return value::structure(type, {number.scale(), value::bytes(number.bytes())});
  }
  if (!from.is_document()) return type_mismatch(from);
  std::vector<bson_view> present;
  for (const bson_view& one : from) present.push_back(one);
  std::vector<value> fields;
  fields.reserve(type.field_count());
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    const std::string_view name = type.field_name(i);
    const auto exact = std::ranges::find(present, name, &bson_view::name);
    const bson_view found = exact != present.end() ? *exact : name.contains('.') ? from.find_path(name) : bson_view();
    if (found) {
      MOLDAU_TRY_ASSIGN(value converted, to_value(type.field_type(i), found, mode));
      fields.push_back(std::move(converted));
      continue;
    }
    fields.push_back(type.field_type(i).default_value().value_or(value()));
    if (fields.back().is_null() && !type.field_type(i).is_optional()) {
      return bad_data("The document lacks the required field '" + std::string(name) + "'");
    }
  }
  return value::structure(type, fields);
}

result<value> to_collection_value(const schema& type, const bson_view& from, json_mode mode) {
  if (from.type != (type.type() == schema_type::array ? bson_type::array : bson_type::document)) {
    return type_mismatch(from);
  }
  std::vector<value> items;
  std::vector<value::entry> entries;
  for (const bson_view& one : from) {
    MOLDAU_TRY_ASSIGN(value item, to_value(type.items(), one, mode));
    if (from.is_array()) {
      items.push_back(std::move(item));
    } else {
      entries.emplace_back(one.name, std::move(item));
    }
  }
  return from.is_array() ? value::array(items) : value::map(entries);
}

class avro_schema_reader {
 public:
  result<schema> read(const bson_view& json, const std::string& space) {
    if (json.is_array()) {
      const bool has_null_first = json["0"].text() == "null";
      if (json["2"] || !json["1"] || has_null_first == (json["1"].text() == "null")) {
        return bad_data("A union must have null and one other type");
      }
      MOLDAU_TRY_ASSIGN(const schema inner, read(json[has_null_first ? "1" : "0"], space));
      return inner.optional();
    }
    if (json.is_string()) return find_named(std::string(json.text()), space);
    const std::string_view kind = json["type"].text();
    if (kind == "record") return read_record(json, space);
    if (!json["type"]) return bad_data("A type is missing");
    if (kind != "array" && kind != "map") return read(json["type"], space);
    MOLDAU_TRY_ASSIGN(const schema items, read(json[kind == "map" ? "values" : "items"], space));
    return kind == "map" ? schema::map(schema::string(), items) : schema::array(items);
  }

 private:
  result<schema> find_named(const std::string& name, const std::string& space) const {
    static constexpr std::pair<std::string_view, schema_type> primitives[] = {
        {"string", schema_type::string},  {"bytes", schema_type::bytes},   {"int", schema_type::int32},
        {"long", schema_type::int64},     {"float", schema_type::float32}, {"double", schema_type::float64},
        {"boolean", schema_type::boolean}};
    for (const auto& [known, type] : primitives) {
      if (known == name) return schema::of(type);
    }
    auto found = records_.find(space + "." + name);
    if (found == records_.end()) found = records_.find(name);
    if (found == records_.end()) return bad_data("The type '" + name + "' is unknown, unsupported or recursive");
    return found->second;
  }

  result<schema> read_record(const bson_view& json, std::string space) {
    std::string name(json["name"].text());
    if (name.empty() || !json["fields"].is_array()) return bad_data("A record needs a name and fields");
    if (json["namespace"]) space = json["namespace"].text();
    if (name.contains('.')) {
      space = name.substr(0, name.rfind('.'));
    } else if (!space.empty()) {
      name = space + "." + name;
    }
    schema_parts parts{.type = schema_type::structure, .name = name};
    for (const bson_view& field : json["fields"]) {
      if (field["name"].text().empty()) return bad_data("A field needs a name");
      MOLDAU_TRY_ASSIGN(schema type, read(field["type"], space));
      // The Java connector ignores the default of a union too.
      if (!field["default"].is_null() && !type.is_optional()) {
        MOLDAU_TRY_ASSIGN(const value fallback, to_value(type, field["default"], json_mode::relaxed));
        type = type.with_default(fallback);
      }
      parts.fields.emplace_back(field["name"].text(), std::move(type));
    }
    return records_[name] = schema(parts);
  }

  std::map<std::string, schema> records_;
};

}  // namespace

result<value> to_value(const schema& type, const bson_view& from, json_mode mode) {
  if (from.is_null() && type.is_optional()) return value();
  switch (type.type()) {
    case schema_type::string:
      return to_text_value(from, mode);
    case schema_type::boolean:
      if (from.type != bson_type::boolean) return type_mismatch(from);
      return value(from.integer() != 0);
    case schema_type::bytes:
      return to_bytes_value(type, from);
    case schema_type::structure:
      return to_structure_value(type, from, mode);
    case schema_type::array:
    case schema_type::map:
      return to_collection_value(type, from, mode);
    default:
      return to_number_value(type, from);
  }
}

result<schema> parse_output_schema(std::string_view avro_text) {
  MOLDAU_TRY_ASSIGN(const std::string json, parse_json_document(avro_text));
  if (bson_view::of(json)["type"].text() != "record") return bad_data("The schema must be a record");
  return avro_schema_reader().read(bson_view::of(json), "");
}

}  // namespace moldau::connectors::mongodb
