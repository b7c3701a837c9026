#include "connect/converters/json_converter.hpp"

#include <array>
#include <cstdlib>
#include <set>
#include <utility>
#include <vector>

#include "connect/converters/checked_settings.hpp"
#include "connect/data/numbers.hpp"
#include "connect/data/quick_json.hpp"
#include "data/base64.hpp"
#include "data/java_text.hpp"
#include "data/json.hpp"
#include "data/json_cursor.hpp"
#include "data/written_numbers.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

constexpr std::array<std::string_view, 13> json_type_names = {
    "", "boolean", "int8", "int16", "int32", "int64", "float", "double", "string", "bytes", "array", "map", "struct"};

std::string_view type_name(schema_type type) {
  return json_type_names[static_cast<std::size_t>(type)];
}

std::unexpected<error> wrong_type(const schema& type, const value& json) {
  return bad_data("the value " + data::to_json(json).substr(0, 100) + " doesn't fit the schema's type " +
                  std::string(type.name().empty() ? type_name(type.type()) : type.name()));
}

result<value> read_bytes(const schema& type, const value& json) {
  const auto bytes = json.kind() == value_kind::string ? data::from_base64(json.text()) : std::nullopt;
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
      if (auto scaled = parse_decimal(data::java_text(json), type.scale())) return scaled;
    }
    if (json.kind() == value_kind::decimal) return json;
    if (is_number) return parse_decimal(data::java_text(json));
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
  if (type.name() == decimal_name) {
    const auto scale = detail::parse<std::int32_t>(type.parameter("scale").value_or("0"));
    if (!scale || std::abs(std::int64_t{*scale}) > decimal_digits_max) return bad_data("a decimal's scale is invalid");
  }
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (!names.insert(type.field_name(i)).second) {
      return bad_data("a schema has the field '" + std::string(type.field_name(i)) + "' twice");
    }
  }
  return {};
}

constexpr std::string_view before_schema = R"({"schema":)";
constexpr std::string_view before_payload = R"(,"payload":)";

}  // namespace

config_definition json_converter::definition() {
  return {{.name = "schemas.enable",
           .type = config_type::boolean,
           .default_value = "true",
           .importance = importance::high,
           .doc = "Include schemas within each of the serialized values and keys.",
           .group = "Schemas",
           .width = width::medium,
           .display_name = "Enable Schemas"},
          {.name = "schemas.cache.size",
           .type = config_type::int32,
           .default_value = "1000",
           .importance = importance::high,
           .doc = "The maximum number of schemas that can be cached in this converter instance.",
           .group = "Schemas",
           .width = width::medium,
           .display_name = "Schema Cache Size"},
          {.name = "schema.content",
           .importance = importance::high,
           .doc = "A schema, as JSON, of all messages that are read; they then come without one.",
           .group = "Schemas",
           .width = width::medium,
           .display_name = "Schema Content"},
          {.name = "decimal.format",
           .default_value = "BASE64",
           .importance = importance::low,
           .doc = "How decimals are written: BASE64 or NUMERIC. Either is read.",
           .group = "Serialization",
           .width = width::medium,
           .display_name = "Decimal Format",
           .choices = {"BASE64", "NUMERIC"},
           .ignores_case = true},
          {.name = "replace.null.with.default",
           .type = config_type::boolean,
           .default_value = "true",
           .importance = importance::low,
           .doc = "Whether a null field that has a default is written and read as that.",
           .group = "Serialization",
           .width = width::medium,
           .display_name = "Replace null with default"}};
}

result<void> json_converter::configure(const settings& with, bool) {
  MOLDAU_TRY(check_settings(definition(), with));
  has_schemas_ = with.flag("schemas.enable");
  has_numeric_decimals_ = detail::equals_without_case(detail::trim(with.text("decimal.format")), "NUMERIC");
  replaces_null_ = with.flag("replace.null.with.default");
  cache_size_ = static_cast<std::size_t>(std::max<std::int64_t>(with.integer("schemas.cache.size"), 0));
  if (has_schemas_ && !with.text("schema.content").empty()) {
    MOLDAU_TRY_ASSIGN(const value json, data::parse_json(with.text("schema.content"), data::json_fractions::decimal));
    MOLDAU_TRY_ASSIGN(fixed_, read_schema(json));
  }
  return {};
}

result<std::optional<bytes_view>> json_converter::lend(const schema& type, const value& in) {
  if (!type && in.is_null()) return std::nullopt;
  buffer_.clear();
  if (has_schemas_) {
    buffer_ += before_schema;
    MOLDAU_TRY_ASSIGN(const std::string_view text, schema_text(type));
    buffer_ += text;
    buffer_ += before_payload;
  }
  MOLDAU_TRY(append(buffer_, type, in));
  if (has_schemas_) buffer_.push_back('}');
  return as_bytes(buffer_);
}

result<void> json_converter::append(std::string& to, const schema& type, const value& in) const {
  if (in.is_null()) {
    if (!type) return data::append_json(to, in);
    if (const auto instead = type.default_value(); instead && replaces_null_ && !instead->is_null()) {
      return append(to, type, *instead);
    }
    if (!type.is_optional()) return bad_data("a null for a field that is required and has no default");
    to += "null";
    return {};
  }
  const bool is_time =
      in.kind() == value_kind::date || in.kind() == value_kind::time || in.kind() == value_kind::timestamp;
  if (!type && is_time) return bad_data("a date or time needs a schema to become JSON");
  if (!type && in.kind() != value_kind::structure) return append_plain(to, type, in);
  const schema& known = type ? type : in.type();
  const value_kind kind = kind_of(known);
  if (in.kind() != kind) {
    return bad_data("a value isn't what its schema says: " + std::string(type_name(known.type())));
  }
  switch (kind) {
    case value_kind::structure:
      return append_structure(to, known, in);
    case value_kind::map:
      return append_map(to, known, in);
    case value_kind::decimal:
      return append_decimal(to, known, in);
    case value_kind::date:
    case value_kind::time:
    case value_kind::timestamp:
      to += std::to_string(in.integer());
      return {};
    default:
      return append_plain(to, known, in);
  }
}

result<void> json_converter::append_plain(std::string& to, const schema& type, const value& in) const {
  if (in.kind() != value_kind::array && in.kind() != value_kind::map) return data::append_json(to, in);
  if (in.kind() == value_kind::map) return append_map(to, type, in);
  to.push_back('[');
  for (const value& one : in.items()) {
    if (&one != in.items().data()) to.push_back(',');
    MOLDAU_TRY(append(to, type ? type.items() : schema(), one));
  }
  to.push_back(']');
  return {};
}

result<void> json_converter::append_structure(std::string& to, const schema& type, const value& in) const {
  // A schema's default value can't have that very schema, so only the fields must agree.
  if (!in.type().is(type) && in.type().parts().fields != type.parts().fields)
    return bad_data("a structure has another schema than its place");
  to.push_back('{');
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (i > 0) to.push_back(',');
    data::append_json_string(to, type.field_name(i));
    to.push_back(':');
    MOLDAU_TRY(append(to, type.field_type(i), in.items()[i]));
  }
  to.push_back('}');
  return {};
}

result<void> json_converter::append_map(std::string& to, const schema& type, const value& in) const {
  bool is_object = true;
  if (type) {
    is_object = type.keys().type() == schema_type::string;
  } else {
    for (std::size_t i = 0; i < in.map_size(); ++i) is_object &= in.map_key(i).kind() == value_kind::string;
  }
  const schema keys = type ? type.keys() : schema();
  const schema items = type ? type.items() : schema();
  to.push_back(is_object ? '{' : '[');
  for (std::size_t i = 0; i < in.map_size(); ++i) {
    if (i > 0) to.push_back(',');
    if (is_object) {
      if (in.map_key(i).kind() != value_kind::string)
        return bad_data("a map's key isn't the text that its schema says");
      MOLDAU_TRY(data::append_json(to, in.map_key(i)));
      to.push_back(':');
      MOLDAU_TRY(append(to, items, in.map_value(i)));
    } else {
      to.push_back('[');
      MOLDAU_TRY(append(to, keys, in.map_key(i)));
      to.push_back(',');
      MOLDAU_TRY(append(to, items, in.map_value(i)));
      to.push_back(']');
    }
  }
  to.push_back(is_object ? '}' : ']');
  return {};
}

result<void> json_converter::append_decimal(std::string& to, const schema& type, const value& in) const {
  if (has_numeric_decimals_) {
    to += data::java_text(in);
    return {};
  }
  if (in.scale() != type.scale()) return bad_data("a decimal has another scale than its schema");
  to.push_back('"');
  data::append_base64(to, in.bytes());
  to.push_back('"');
  return {};
}

result<std::string_view> json_converter::schema_text(const schema& type) {
  if (!type) return "null";
  if (const auto found = texts_.find(type.raw()); found != texts_.end()) return found->second.second;
  std::string text;
  MOLDAU_TRY(append_schema(text, type));
  if (texts_.size() >= std::max<std::size_t>(cache_size_, 1)) texts_.clear();
  // The handle keeps the address from being used for another schema.
  return texts_.emplace(type.raw(), std::pair(type, std::move(text))).first->second.second;
}

result<void> json_converter::append_schema(std::string& to, const schema& type) const {
  to += R"({"type":")";
  to += type_name(type.type());
  to += '"';
  if (type.type() == schema_type::map) {
    to += R"(,"keys":)";
    MOLDAU_TRY(append_schema(to, type.keys()));
    to += R"(,"values":)";
    MOLDAU_TRY(append_schema(to, type.items()));
  } else if (type.type() == schema_type::array) {
    to += R"(,"items":)";
    MOLDAU_TRY(append_schema(to, type.items()));
  } else if (type.type() == schema_type::structure) {
    to += R"(,"fields":[)";
    for (std::size_t i = 0; i < type.field_count(); ++i) {
      if (i > 0) to += ',';
      MOLDAU_TRY(append_schema(to, type.field_type(i)));
      to.back() = ',';
      to += R"("field":)";
      data::append_json_string(to, type.field_name(i));
      to += '}';
    }
    to += ']';
  }
  to += type.is_optional() ? R"(,"optional":true)" : R"(,"optional":false)";
  if (!type.name().empty()) {
    to += R"(,"name":)";
    data::append_json_string(to, type.name());
  }
  if (type.version()) to += R"(,"version":)" + std::to_string(*type.version());
  if (!type.doc().empty()) {
    to += R"(,"doc":)";
    data::append_json_string(to, type.doc());
  }
  if (!type.parameters().empty()) {
    to += R"(,"parameters":{)";
    for (const abi::pair& one : type.parameters()) {
      data::append_json_string(to, detail::view(one.name));
      to += ':';
      data::append_json_string(to, detail::view(one.value));
      to += ',';
    }
    to.back() = '}';
  }
  if (const auto instead = type.default_value(); instead && !instead->is_null()) {
    to += R"(,"default":)";
    MOLDAU_TRY(append(to, type, *instead));
  }
  to += '}';
  return {};
}

result<typed_value> json_converter::from_bytes(std::string_view, std::optional<bytes_view> in) {
  if (!in || in->empty()) return typed_value{};
  const std::string_view text = as_text(*in);
  if (!has_schemas_) {
    MOLDAU_TRY_ASSIGN(value json, schemaless_.parse(text));
    return typed_value{{}, std::move(json)};
  }
  if (!last_beginning_.empty() && text.starts_with(last_beginning_) && text.ends_with('}')) {
    const std::string_view payload = text.substr(last_beginning_.size(), text.size() - last_beginning_.size() - 1);
    if (auto got = quick_.read(last_type_, payload)) return typed_value{last_type_, *std::move(got)};
  }
  MOLDAU_TRY_ASSIGN(const value json, data::parse_json(text, data::json_fractions::decimal));
  if (fixed_) {
    MOLDAU_TRY_ASSIGN(value got, read(fixed_, json));
    return typed_value{fixed_, std::move(got)};
  }
  if (json.map_size() != 2 || json.find("schema") == nullptr || json.find("payload") == nullptr) {
    return bad_data(
        "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and may not contain additional "
        "fields. If you are trying to deserialize plain JSON data, set schemas.enable=false in your converter "
        "configuration.");
  }
  MOLDAU_TRY_ASSIGN(const schema type, schema_of(json["schema"]));
  if (!type) {
    // Without a schema, fractions are floats.
    MOLDAU_TRY_ASSIGN(const value plain, data::parse_record_json(text));
    return typed_value{{}, plain["payload"]};
  }
  MOLDAU_TRY_ASSIGN(value got, read(type, json["payload"]));
  remember_beginning(text, type);
  return typed_value{type, std::move(got)};
}

void json_converter::remember_beginning(std::string_view text, const schema& type) {
  data::json_cursor in(text);
  if (!type || !in.take_text(before_schema) || in.take_value().empty() || !in.take_text(before_payload)) return;
  const std::size_t size = text.size() - in.rest().size();
  // A second member "schema" would override the first.
  if (in.take_value().empty() || !in.take('}')) return;
  last_beginning_ = text.substr(0, size);
  last_type_ = type;
}

result<schema> json_converter::schema_of(const value& json) {
  if (json.is_null()) return schema();
  std::string text = data::to_json(json);
  if (const auto found = schemas_.find(text); found != schemas_.end()) return found->second;
  MOLDAU_TRY_ASSIGN(schema read, read_schema(json));
  if (schemas_.size() >= std::max<std::size_t>(cache_size_, 1)) schemas_.clear();
  schemas_.emplace(std::move(text), read);
  return read;
}

result<schema> json_converter::read_schema(const value& json) const {
  const value& type = json["type"];
  if (type.kind() != value_kind::string) return bad_data("a schema must contain 'type'");
  const auto found = std::ranges::find(json_type_names, type.text());
  if (found == json_type_names.end() || found == json_type_names.begin()) {
    return bad_data("a schema has the unknown type '" + std::string(type.text()) + "'");
  }
  schema_parts out{.type = static_cast<schema_type>(found - json_type_names.begin())};
  const auto part = [&](std::string_view name) -> result<schema> {
    if (json[name].is_null()) return bad_data("a schema lacks '" + std::string(name) + "'");
    return read_schema(json[name]);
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
      MOLDAU_TRY_ASSIGN(schema field_type, read_schema(field));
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
    MOLDAU_TRY_ASSIGN(out.default_value, read(schema(out), instead));
  }
  return schema(out);
}

result<value> json_converter::read(const schema& type, const value& json) const {
  if (json.is_null()) {
    if (const auto instead = type.default_value(); instead && replaces_null_) return *instead;
    if (type.is_optional()) return value();
    return bad_data("a null for a required " + std::string(type_name(type.type())) + " field");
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
        MOLDAU_TRY_ASSIGN(value item, read(type.items(), one));
        items.push_back(std::move(item));
      }
      return value::array(items);
    }
    case value_kind::map:
      return read_map(type, json);
    case value_kind::structure: {
      if (json.kind() != value_kind::map) return bad_data("structs should be JSON objects");
      std::vector<value> fields;
      for (std::size_t i = 0; i < type.field_count(); ++i) {
        auto field = read(type.field_type(i), json[type.field_name(i)]);
        if (!field) return bad_data("field '" + std::string(type.field_name(i)) + "': " + field.error().message);
        fields.push_back(*std::move(field));
      }
      return value::structure(type, fields);
    }
    default:
      return read_logical(kind, type, json);
  }
}

result<value> json_converter::read_map(const schema& type, const value& json) const {
  std::vector<value::entry> entries;
  const schema& items = type.items();
  if (type.keys().type() == schema_type::string) {
    if (json.kind() != value_kind::map) return bad_data("maps with text keys should be JSON objects");
    for (std::size_t i = 0; i < json.map_size(); ++i) {
      MOLDAU_TRY_ASSIGN(value item, read(items, json.map_value(i)));
      entries.emplace_back(json.map_key(i), std::move(item));
    }
    return value::map(entries);
  }
  if (json.kind() != value_kind::array) return bad_data("maps with other keys than text should be JSON arrays");
  for (const value& pair : json.items()) {
    if (pair.items().size() != 2) return bad_data("an entry of a map should be an array of two");
    MOLDAU_TRY_ASSIGN(value key, read(type.keys(), pair.items()[0]));
    MOLDAU_TRY_ASSIGN(value item, read(items, pair.items()[1]));
    entries.emplace_back(std::move(key), std::move(item));
  }
  return value::map(entries);
}

}  // namespace moldau::connect
