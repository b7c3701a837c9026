#include "types.hpp"

#include <algorithm>
#include <array>
#include <cmath>

#include "core/values/json.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::array<std::string_view, 17> kind_names = {
    "boolean", "int",  "long",   "float",   "double", "date",   "time", "timestamp", "timestamptz",
    "string",  "uuid", "binary", "decimal", "fixed",  "struct", "list", "map"};
constexpr std::int32_t uuid_bytes = 16;

result<void> parse_primitive(std::string_view name, field& to) {
  const std::size_t open = std::min(name.find_first_of("(["), name.size());
  const auto* const found = std::ranges::find(kind_names, name.substr(0, open));
  std::vector<std::int32_t> numbers;
  if (open + 2 <= name.size()) {
    for (const std::string& one : connect::detail::split(name.substr(open + 1, name.size() - open - 2))) {
      numbers.push_back(connect::detail::parse<std::int32_t>(one).value_or(-1));
    }
  }
  to.kind = static_cast<type_kind>(found - kind_names.begin());
  bool is_valid = to.kind < type_kind::decimal && numbers.empty();
  if (to.kind == type_kind::uuid) to.length = uuid_bytes;
  if (to.kind == type_kind::fixed && numbers.size() == 1) {
    to.length = numbers[0];
    is_valid = to.length > 0;
  } else if (to.kind == type_kind::decimal && numbers.size() == 2) {
    to.precision = numbers[0];
    to.scale = numbers[1];
    is_valid = to.precision > 0 && to.precision <= decimal_precision_max && to.scale >= 0 && to.scale <= to.precision;
  }
  if (is_valid) return {};
  return fatal("The column " + to.name + " has the type '" + std::string(name) + "', which isn't supported");
}

result<void> parse_type(const value& json, field& to);

result<void> parse_child(field& parent, std::string_view name, const value& id, bool is_required, const value& type) {
  field child{.id = json_int(id), .name = std::string(name), .is_required = is_required};
  if (child.id <= 0) return fatal("The column " + child.name + " has no valid id");
  MOLDAU_TRY(parse_type(type, child));
  parent.children.push_back(std::move(child));
  return {};
}

result<void> parse_type(const value& json, field& to) {
  if (json.kind() == value_kind::string) return parse_primitive(json.text(), to);
  const std::string_view name = json["type"].text();
  if (name == "list") {
    to.kind = type_kind::list;
    return parse_child(to, "element", json["element-id"], json["element-required"].boolean(), json["element"]);
  }
  if (name == "map") {
    to.kind = type_kind::map;
    MOLDAU_TRY(parse_child(to, "key", json["key-id"], true, json["key"]));
    return parse_child(to, "value", json["value-id"], json["value-required"].boolean(), json["value"]);
  }
  if (name != "struct") return parse_primitive(name, to);
  for (const value& one : json["fields"].items()) {
    MOLDAU_TRY(parse_child(to, one["name"].text(), one["id"], one["required"].boolean(), one["type"]));
    to.children.back().doc = one["doc"].text();
  }
  if (to.children.empty() && to.id != 0)
    return fatal("Parquet can't hold the column " + to.name + ": it has no fields");
  return {};
}

value type_json(const field& of) {
  if (!of.is_nested()) return type_name(of);
  std::vector<value::entry> out = {{"type", type_name(of)}};
  std::vector<value> fields;
  for (const field& child : of.children) {
    if (of.kind == type_kind::structure) {
      std::vector<value::entry> one = {
          {"id", child.id}, {"name", child.name}, {"required", child.is_required}, {"type", type_json(child)}};
      if (!child.doc.empty()) one.emplace_back("doc", child.doc);
      fields.push_back(value::map(one));
      continue;
    }
    out.emplace_back(child.name + "-id", child.id);
    out.emplace_back(child.name, type_json(child));
    if (child.name != "key") out.emplace_back(child.name + "-required", child.is_required);
  }
  if (of.kind == type_kind::structure) out.emplace_back("fields", value::array(fields));
  return value::map(out);
}

}  // namespace

std::string type_name(const field& of) {
  std::string out(kind_names.at(static_cast<std::size_t>(of.kind)));
  if (of.kind == type_kind::fixed) out += "[" + std::to_string(of.length) + "]";
  if (of.kind == type_kind::decimal) out += "(" + std::to_string(of.precision) + ", " + std::to_string(of.scale) + ")";
  return out;
}

std::int32_t decimal_length(std::int32_t precision) {
  return static_cast<std::int32_t>(std::ceil((precision * std::log2(10.0) + 1) / 8));
}

bool is_same_name(std::string_view a, std::string_view b, bool ignores_case) {
  return ignores_case ? connect::detail::equals_without_case(a, b) : a == b;
}

const field* find_child(const field& parent, std::string_view name, bool ignores_case) {
  const field* similar = nullptr;
  for (const field& child : parent.children) {
    if (child.name == name) return &child;
    if (ignores_case && similar == nullptr && is_same_name(child.name, name, true)) similar = &child;
  }
  for (const field& child : parent.children) {
    if (similar == nullptr && std::ranges::count(child.aliases, name) > 0) similar = &child;
  }
  return similar;
}

const field* find_by_path(const field& root, std::string_view path, bool ignores_case) {
  if (root.kind != type_kind::structure) return nullptr;
  if (const field* const found = find_child(root, path, ignores_case)) return found;
  const std::size_t dot = path.find('.');
  const field* const parent = dot < path.size() ? find_child(root, path.substr(0, dot), ignores_case) : nullptr;
  return parent == nullptr ? nullptr : find_by_path(*parent, path.substr(dot + 1), ignores_case);
}

const field* find_by_id(const field& root, std::int32_t id) {
  if (root.kind != type_kind::structure) return nullptr;
  for (const field& child : root.children) {
    if (const field* const found = child.id == id ? &child : find_by_id(child, id)) return found;
  }
  return nullptr;
}

void assign_ids(field& parent, std::int32_t& last_id) {
  for (field& child : parent.children) {
    if (child.id == 0) child.id = ++last_id;
  }
  for (field& child : parent.children) assign_ids(child, last_id);
}

result<table_schema> parse_schema(const value& json) {
  table_schema out{.id = json_int(json["schema-id"])};
  if (json["type"].text() != "struct") return fatal("The table's schema isn't a struct");
  MOLDAU_TRY(parse_type(json, out.root));
  for (const value& id : json["identifier-field-ids"].items()) out.identifier_ids.push_back(json_int(id));
  return out;
}

value schema_json(const table_schema& of) {
  const std::vector<value> identifiers(of.identifier_ids.begin(), of.identifier_ids.end());
  return value::map({{"type", "struct"},
                     {"schema-id", of.id},
                     {"identifier-field-ids", value::array(identifiers)},
                     {"fields", type_json(of.root)["fields"]}});
}

std::int32_t json_int(const value& number) {
  return static_cast<std::int32_t>(number.integer());
}

result<std::string> json_text(const value& json) {
  std::string out;
  MOLDAU_TRY(values::append_json(out, json));
  return out;
}

}  // namespace moldau::connectors::iceberg
