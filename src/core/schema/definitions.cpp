#include "core/schema/definitions.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/schema/limits.hpp"
#include "core/values/json.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::schema {

using connect::value;
using connect::value_kind;

namespace {

struct reference_walk {
  const std::function<result<definition>(const reference&)>& fetch;
  std::set<std::string> names = {};
  std::size_t bytes = 0;
  std::vector<dependency> found = {};

  result<void> visit(const definition& user) {
    for (const reference& each : user.references) {
      if (!names.insert(each.name).second) continue;
      if (names.size() > dependencies_max) {
        return invalid_schema(fmt::format("the schema refers to more than {} others", dependencies_max));
      }
      MOLDAU_TRY_ASSIGN(definition used, fetch(each));
      if (used.type != user.type) {
        return invalid_schema(
            fmt::format("the reference '{}' is a {} schema, not {}", each.name, name(used.type), name(user.type)));
      }
      bytes += used.text.size();
      if (bytes > dependency_bytes_max) {
        return invalid_schema(fmt::format("the referenced schemas have more than {} bytes", dependency_bytes_max));
      }
      MOLDAU_TRY(visit(used));
      found.push_back({.name = each.name, .text = std::move(used.text)});
    }
    return {};
  }
};

}  // namespace

std::string_view name(format type) {
  return type == format::avro ? "AVRO" : type == format::json ? "JSON" : "PROTOBUF";
}

std::optional<format> format_named(std::string_view text) {
  for (const format each : {format::avro, format::json, format::protobuf}) {
    if (name(each) == text) return each;
  }
  return std::nullopt;
}

std::optional<std::int32_t> read_count(const value& json) {
  if (json.kind() != value_kind::int64 || json.integer() < 0 || json.integer() > INT32_MAX) return std::nullopt;
  return static_cast<std::int32_t>(json.integer());
}

result<definition> read_definition(const value& json) {
  definition out{.text = std::string(json["schema"].text())};
  if (out.text.empty()) return invalid_schema("\"schema\" must be the schema's text");
  if (const value& type = json["schemaType"]; !type.is_null()) {
    const auto known = format_named(type.text());
    if (!known) return invalid_schema("\"schemaType\" must be AVRO, JSON or PROTOBUF");
    out.type = *known;
  }
  const value& references = json["references"];
  if (!references.is_null() && references.kind() != value_kind::array) {
    return invalid_schema("\"references\" must be an array");
  }
  if (references.items().size() > dependencies_max) {
    return invalid_schema(fmt::format("the schema refers to more than {} others", dependencies_max));
  }
  for (const value& each : references.items()) {
    const auto version = each["version"] == value(std::int64_t{-1}) ? -1 : read_count(each["version"]);
    if (each["name"].text().empty() || each["subject"].text().empty() || !version) {
      return invalid_schema("a reference needs a name, a subject and a version");
    }
    out.references.push_back({.name = std::string(each["name"].text()),
                              .subject = std::string(each["subject"].text()),
                              .version = *version});
  }
  return out;
}

void add_definition(json_members& to, const definition& schema) {
  if (schema.type != format::avro) to.emplace_back("schemaType", name(schema.type));
  std::vector<value> references;
  for (const reference& each : schema.references) {
    references.push_back(value::map({{"name", each.name}, {"subject", each.subject}, {"version", each.version}}));
  }
  if (!references.empty()) to.emplace_back("references", value::array(references));
  to.emplace_back("schema", schema.text);
}

std::string definition_json(const definition& schema) {
  json_members members;
  add_definition(members, schema);
  return values::to_json(value::map(members));
}

bool has_content(const value& json) {
  if (json.kind() == value_kind::array) return !json.items().empty();
  if (json.kind() != value_kind::map) return !json.is_null();
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    if (has_content(json.map_value(i))) return true;
  }
  return false;
}

value with_sorted_members(const value& json) {
  if (json.kind() == value_kind::array) {
    std::vector<value> items;
    for (const value& item : json.items()) items.push_back(with_sorted_members(item));
    return value::array(items);
  }
  if (json.kind() != value_kind::map) return json;
  json_members members;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    members.emplace_back(json.map_key(i), with_sorted_members(json.map_value(i)));
  }
  std::sort(members.begin(), members.end(),
            [](const value::entry& a, const value::entry& b) { return a.first.text() < b.first.text(); });
  return value::map(members);
}

std::string percent_encoded(std::string_view text) {
  return values::percent_encode(text, "-._");
}

std::string scrubbed_name(std::string_view name) {
  std::string out;
  for (const char letter : name) out += letter == ' ' || letter == '*' ? "_" : percent_encoded({&letter, 1});
  std::ranges::replace_if(out, [](char letter) { return letter == '%' || letter == '.' || letter == '-'; }, '_');
  if (out.empty() || (out[0] >= '0' && out[0] <= '9')) out.insert(0, "x");
  return out;
}

result<std::vector<dependency>> resolve_references(const definition& schema,
                                                   const std::function<result<definition>(const reference&)>& fetch) {
  reference_walk walk{.fetch = fetch};
  MOLDAU_TRY(walk.visit(schema));
  return std::move(walk.found);
}

}  // namespace moldau::schema
