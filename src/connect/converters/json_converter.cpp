#include "connect/converters/json_converter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "connect/converters/checked_settings.hpp"
#include "core/values/base64.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/quick_typed_json.hpp"
#include "core/values/typed_json.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connect {
namespace {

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
           .default_value = "false",
           .importance = importance::low,
           .doc = "Whether a null field that has a default is written and read as that.",
           .group = "Serialization",
           .width = width::medium,
           .display_name = "Replace null with default"}};
}

result<void> json_converter::configure(const settings& with, bool is_key) {
  MOLDAU_TRY(check_settings(definition(), with));
  has_schemas_ = with.flag("schemas.enable");
  has_numeric_decimals_ = detail::equals_without_case(detail::trim(with.text("decimal.format")), "NUMERIC");
  replaces_null_ = with.flag("replace.null.with.default");
  cache_size_ = static_cast<std::size_t>(std::max<std::int64_t>(with.integer("schemas.cache.size"), 0));
  is_key_ = is_key;
  envelopes_ = values::envelope_reader({.replaces_null = replaces_null_, .cached_schemas_max = cache_size_});
  if (has_schemas_ && !with.text("schema.content").empty()) {
    MOLDAU_TRY_ASSIGN(const value json,
                      values::parse_json(with.text("schema.content"), values::json_fractions::decimal));
    MOLDAU_TRY_ASSIGN(fixed_, values::schema_from_json(json, replaces_null_));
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

schema json_converter::find_readable_type(const schema& type, const value& in) const {
  if (!type) {
    if (in.kind() == value_kind::date) return schema::date();
    if (in.kind() == value_kind::time) return schema::time();
    return in.kind() == value_kind::timestamp ? schema::timestamp() : schema();
  }
  const values::logical_kind kind = values::logical_type_of(type).kind;
  if (kind == values::logical_kind::none) return {};
  return (kind == values::logical_kind::decimal ? has_readable_decimals_ : has_readable_times_) ? type : schema();
}

result<void> json_converter::append(std::string& to, const schema& type, const value& in) const {
  if (in.is_null()) {
    if (!type) return values::append_json(to, in);
    if (const auto instead = type.default_value(); instead && replaces_null_ && !instead->is_null()) {
      return append(to, type, *instead);
    }
    if (!type.is_optional()) return bad_data("a null for a field that is required and has no default");
    to += "null";
    return {};
  }
  if (has_typed_values_) {
    if (const schema logical = find_readable_type(type, in))
      return values::append_json(to, values::to_readable(logical, in));
  }
  const bool is_time =
      in.kind() == value_kind::date || in.kind() == value_kind::time || in.kind() == value_kind::timestamp;
  if (!type && is_time) return bad_data("a date or time needs a schema to become JSON");
  if (!type && in.kind() != value_kind::structure) return append_plain(to, type, in);
  const schema& known = type ? type : in.type();
  // Most fields have no logical type, and a call into another library for each of them is slow.
  const value_kind kind = known.name().empty() ? static_cast<value_kind>(known.type()) : values::kind_of(known);
  if (in.kind() != kind) {
    return bad_data("a value isn't what its schema says: " + std::string(values::json_type_name(known.type())));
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
  if (in.kind() != value_kind::array && in.kind() != value_kind::map) return values::append_json(to, in);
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
    values::append_json_string(to, type.field_name(i));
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
      MOLDAU_TRY(values::append_json(to, in.map_key(i)));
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
    to += values::java_text(in);
    return {};
  }
  if (in.scale() != type.scale()) return bad_data("a decimal has another scale than its schema");
  has_written_bare_base64_ = !has_schemas_;
  to.push_back('"');
  values::append_base64(to, in.bytes());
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
  to += values::json_type_name(type.type());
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
      values::append_json_string(to, type.field_name(i));
      to += '}';
    }
    to += ']';
  }
  to += type.is_optional() ? R"(,"optional":true)" : R"(,"optional":false)";
  if (!type.name().empty()) {
    to += R"(,"name":)";
    values::append_json_string(to, type.name());
  }
  if (type.version()) to += R"(,"version":)" + std::to_string(*type.version());
  if (!type.doc().empty()) {
    to += R"(,"doc":)";
    values::append_json_string(to, type.doc());
  }
  if (!type.parameters().empty()) {
    to += R"(,"parameters":{)";
    for (const abi::pair& one : type.parameters()) {
      values::append_json_string(to, detail::view(one.name));
      to += ':';
      values::append_json_string(to, detail::view(one.value));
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
  if (fixed_) {
    MOLDAU_TRY_ASSIGN(const value json, values::parse_json(text, values::json_fractions::decimal));
    MOLDAU_TRY_ASSIGN(value got, values::value_from_json(fixed_, json, replaces_null_));
    return typed_value{fixed_, std::move(got)};
  }
  MOLDAU_TRY_ASSIGN(auto opened, envelopes_.read(text));
  if (opened) return *std::move(opened);
  return bad_data(fmt::format(
      "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and may not contain additional "
      "fields. For plain JSON, add {0}.converter=JsonConverter and {0}.converter.schemas.enable=false to the connector",
      is_key_ ? "key" : "value"));
}

}  // namespace moldau::connect
