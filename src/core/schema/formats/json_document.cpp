#include "core/schema/formats/json_document.hpp"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <ranges>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/schema/limits.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::schema::json {

using connect::value;
using connect::value_kind;

namespace {

constexpr std::size_t cached_patterns_max = 100;

type_set type_named(std::string_view name) {
  constexpr std::pair<std::string_view, type_set> names[] = {
      {"null", null_type},     {"boolean", boolean_type}, {"integer", integer_type}, {"number", number_types},
      {"string", string_type}, {"array", array_type},     {"object", object_type}};
  for (const auto& [known, types] : names) {
    if (known == name) return types;
  }
  return 0;
}

/// A keyword's value, or its items if it is an array.
std::span<const value> one_or_many(const value& given) {
  return given.kind() == value_kind::array ? given.items() : std::span(&given, given.is_null() ? 0 : 1);
}

/// Undoes the escapes of a JSON pointer in a URI's fragment.
std::string pointer_step(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned code = 0;
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(text.data() + i + 1, text.data() + i + 3, code, 16).ptr == text.data() + i + 3) {
      out.push_back(static_cast<char>(code));
      i += 2;
    } else if (text[i] == '~' && i + 1 < text.size()) {
      out.push_back(text[++i] == '1' ? '/' : '~');
    } else {
      out.push_back(text[i]);
    }
  }
  return out;
}

value with_whole_numbers(const value& json) {
  std::vector<value> items;
  json_members members;
  for (const value& each : json.items()) items.push_back(with_whole_numbers(each));
  for (std::size_t i = 0; i < json.map_size(); ++i)
    members.emplace_back(json.map_key(i), with_whole_numbers(json.map_value(i)));
  if (json.kind() == value_kind::array) return value::array(items);
  if (json.kind() == value_kind::map) return value::map(members);
  const bool is_whole =
      json.kind() == value_kind::float64 && type_of(json) == integer_type && std::abs(json.number()) < 9e18;
  return is_whole ? value(static_cast<std::int64_t>(json.number())) : json;
}

/// Counts \p and \P.
std::size_t count_unicode_classes(std::string_view pattern) {
  std::size_t count = 0;
  for (std::size_t at = pattern.find('\\'); at < pattern.size() - 1; at = pattern.find('\\', at + 2)) {
    if (pattern[at + 1] == 'p' || pattern[at + 1] == 'P') ++count;
  }
  return count;
}

}  // namespace

std::optional<long double> number_of(const value& json) {
  if (json.kind() == value_kind::int64) return static_cast<long double>(json.integer());
  if (json.kind() == value_kind::float64) return json.number();
  if (json.kind() != value_kind::decimal) return std::nullopt;
  return connect::detail::parse<double>(values::java_decimal(json)).value_or(0);
}

type_set type_of(const value& json) {
  if (const auto number = number_of(json)) return std::floor(*number) == *number ? integer_type : fraction_type;
  switch (json.kind()) {
    case value_kind::boolean:
      return boolean_type;
    case value_kind::string:
      return string_type;
    case value_kind::array:
      return array_type;
    case value_kind::map:
      return object_type;
    default:
      return null_type;
  }
}

type_set allowed_types(const node& schema) {
  type_set named = schema.has("type") ? 0 : all_types;
  for (const value& each : one_or_many(schema["type"])) named |= type_named(each.text());
  type_set listed = schema.has("enum") ? 0 : all_types;
  for (const value& each : schema["enum"].items()) listed |= type_of(each);
  return schema.is_false() ? 0 : named & listed & (schema.has("const") ? type_of(schema["const"]) : all_types);
}

std::string comparable_text(const value& json) {
  return values::to_json(with_sorted_members(with_whole_numbers(json)));
}

bool is_multiple(const value& number, const value& factor) {
  if (number.kind() == value_kind::int64 && factor.kind() == value_kind::int64 && factor.integer() > 0) {
    return number.integer() % factor.integer() == 0;
  }
  // 0.07 is a multiple of 0.01, though their doubles aren't.
  const long double quotient = number_of(number).value_or(0) / number_of(factor).value_or(1);
  return std::abs(quotient - std::round(quotient)) <= std::abs(quotient) * 4 * std::numeric_limits<double>::epsilon();
}

bound bound_of(const node& schema, bool is_upper) {
  const long double sign = is_upper ? -1 : 1;
  const value& exclusive = schema[is_upper ? "exclusiveMaximum" : "exclusiveMinimum"];
  bound out{.limit = -std::numeric_limits<long double>::infinity()};
  // In draft 4 the exclusive keyword is a flag.
  if (const auto limit = number_of(schema[is_upper ? "maximum" : "minimum"]))
    out = {sign * *limit, exclusive.boolean()};
  if (const auto limit = number_of(exclusive)) out = std::max(out, bound{sign * *limit, true});
  return out;
}

std::size_t tuple_size(const node& schema) {
  return schema[schema.has("prefixItems") ? "prefixItems" : "items"].items().size();
}

node item_schema(const node& schema, std::size_t index) {
  const bool has_prefix = schema.has("prefixItems");
  if (index < tuple_size(schema)) return schema.at(schema[has_prefix ? "prefixItems" : "items"].items()[index]);
  return schema.child(!has_prefix && schema["items"].kind() == value_kind::array ? "additionalItems" : "items");
}

document::document() = default;
document::~document() = default;

result<std::unique_ptr<document>> document::parse(std::string_view text, std::span<const dependency> dependencies) {
  auto out = std::make_unique<document>();
  MOLDAU_TRY_ASSIGN(out->root_, parse_schema_json(text));
  if (out->root_.kind() != value_kind::map && out->root_.kind() != value_kind::boolean) {
    return invalid_schema("a JSON Schema must be an object or a boolean");
  }
  out->index_identifiers(out->root_, out->root_);
  for (const dependency& each : dependencies) {
    MOLDAU_TRY_ASSIGN(value parsed, parse_schema_json(each.text));
    const auto [stored, is_new] = out->dependencies_.try_emplace(each.name, std::move(parsed));
    if (is_new) out->index_identifiers(stored->second, stored->second);
  }
  return out;
}

void document::index_identifiers(const value& part, const value& root) {
  const node here{.json = &part, .root = &root};
  if (std::string id(part[here.has("$id") ? "$id" : "id"].text()); !id.empty()) {
    if (id.ends_with('#')) id.pop_back();
    const value* const owner = id.starts_with('#') ? &root : nullptr;
    identified_.try_emplace({owner, std::move(id)}, here);
  }
  if (!part["$anchor"].text().empty())
    identified_.try_emplace({&root, fmt::format("#{}", part["$anchor"].text())}, here);
  for (const value& each : part.items()) index_identifiers(each, root);
  for (std::size_t i = 0; i < part.map_size(); ++i) index_identifiers(part.map_value(i), root);
}

const value* document::member(const value& object, std::string_view name) const {
  if (object.map_size() <= 16) return object.find(name);
  auto& index = indexes_[&object];
  for (std::size_t i = index.size(); i < object.map_size(); ++i)
    index.emplace(object.map_key(i).text(), &object.map_value(i));
  const auto found = index.find(name);
  return found == index.end() ? nullptr : found->second;
}

result<node> document::resolve(const node& from) const {
  const std::string_view target = from["$ref"].text();
  const auto missing = [&] {
    return invalid_schema(fmt::format("the $ref \"{:.200}\" has no target and no reference", target));
  };
  const std::string_view path = target.substr(0, target.find('#'));
  const std::string_view fragment = target.substr(path.size());
  node at = from.at(*from.root);
  if (!path.empty()) {
    // A relative $ref is resolved against the document's $id.
    const value* const id = member(*from.root, "$id");
    const std::string_view base = id != nullptr ? id->text() : "";
    const std::string absolute =
        fmt::format("{}{}", base.substr(0, base.rfind('/') + 1), path.substr(path.starts_with("./") ? 2 : 0));
    at.json = nullptr;
    for (const std::string& name : {absolute, std::string(path)}) {
      if (const auto found = identified_.find({nullptr, name}); found != identified_.end()) at = found->second;
      if (const auto found = dependencies_.find(name); found != dependencies_.end())
        at = {&found->second, &found->second};
    }
    if (at.json == nullptr) return missing();
  }
  if (fragment.size() <= 1) return at;
  if (fragment[1] != '/') {
    const auto found = identified_.find({at.root, std::string(fragment)});
    return found == identified_.end() ? missing() : result<node>(found->second);
  }
  for (const auto part : std::views::split(fragment.substr(2), '/')) {
    const std::string step = pointer_step({part.begin(), part.end()});
    const auto index = connect::detail::parse<std::size_t>(step);
    at.json = index && *index < at.json->items().size() ? &at.json->items()[*index] : member(*at.json, step);
    if (at.json == nullptr) return missing();
  }
  return at;
}

result<void> document::check() const {
  return check(root());
}

result<void> document::check(const node& schema) const {
  if (schema.json->kind() == value_kind::boolean) return {};
  if (schema.json->kind() != value_kind::map) return invalid_schema("a schema must be an object or a boolean");
  const auto expect = [&](type_set types, std::initializer_list<std::string_view> keywords) -> result<void> {
    for (const std::string_view each : keywords) {
      if (schema.has(each) && (type_of(schema[each]) & types) == 0)
        return invalid_schema(fmt::format("\"{}\" has the wrong type", each));
    }
    return {};
  };
  MOLDAU_TRY(expect(number_types, {"minimum", "maximum", "multipleOf"}));
  MOLDAU_TRY(
      expect(integer_type, {"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"}));
  MOLDAU_TRY(expect(string_type, {"$ref", "pattern"}));
  MOLDAU_TRY(expect(array_type, {"required", "enum", "allOf", "anyOf", "oneOf", "prefixItems"}));
  MOLDAU_TRY(expect(object_type, {"properties", "patternProperties", "definitions", "$defs"}));
  for (const value& each : one_or_many(schema["type"])) {
    if (type_named(each.text()) == 0)
      return invalid_schema(fmt::format("{:.200} isn't a type of JSON", values::to_json(each)));
  }
  if (schema.has("$ref")) MOLDAU_TRY(resolve(schema));
  for (const std::string_view keyword : {"items", "prefixItems", "additionalItems", "contains", "additionalProperties",
                                         "propertyNames", "allOf", "anyOf", "oneOf", "not", "if", "then", "else"}) {
    for (const value& each : one_or_many(schema[keyword])) MOLDAU_TRY(check(schema.at(each)));
  }
  for (const std::string_view keyword : {"properties", "patternProperties", "definitions", "$defs"}) {
    const value& all = schema[keyword];
    for (std::size_t i = 0; i < all.map_size(); ++i) {
      if (const auto valid = check(schema.at(all.map_value(i))); !valid)
        return in_field(all.map_key(i).text(), valid.error());
    }
  }
  return {};
}

result<bool> document::matches(std::string_view pattern, std::string_view text) const {
  auto found = patterns_.find(pattern);
  if (found == patterns_.end()) {
    std::size_t bytes = pattern.size();
    std::size_t classes = count_unicode_classes(pattern);
    const auto is_too_large = [&] { return bytes > pattern_bytes_max || classes > pattern_unicode_classes_max; };
    if (is_too_large()) {
      return invalid_schema(fmt::format("a pattern has more than {} bytes or {} Unicode classes", pattern_bytes_max,
                                        pattern_unicode_classes_max));
    }
    // The cached patterns share the limits of one.
    for (const auto& [source, compiled] : patterns_) {
      bytes += source.size();
      classes += count_unicode_classes(source);
    }
    if (patterns_.size() >= cached_patterns_max || is_too_large()) patterns_.clear();
    re2::RE2::Options options(re2::RE2::Quiet);
    options.set_max_mem(1 << 20);
    found = patterns_.emplace(pattern, std::make_unique<re2::RE2>(std::string(pattern), options)).first;
  }
  if (!found->second->ok()) {
    return invalid_schema(
        fmt::format("the pattern {:.200} can't be checked: {:.200}", pattern, found->second->error()));
  }
  return re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), *found->second);
}

result<std::vector<node>> document::property_schemas(const node& schema, std::string_view name) const {
  std::vector<node> out;
  if (const value* const own = member(schema["properties"], name)) out.push_back(schema.at(*own));
  const value& patterns = schema["patternProperties"];
  if (patterns.map_size() > cached_patterns_max)
    return invalid_schema("an object has too many patternProperties to check");
  for (std::size_t i = 0; i < patterns.map_size(); ++i) {
    MOLDAU_TRY_ASSIGN(const bool applies, matches(patterns.map_key(i).text(), name));
    if (applies) out.push_back(schema.at(patterns.map_value(i)));
  }
  if (out.empty()) out.push_back(schema.child("additionalProperties"));
  return out;
}

}  // namespace moldau::schema::json
