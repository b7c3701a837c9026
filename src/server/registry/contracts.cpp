#include "server/registry/contracts.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/schema/definitions.hpp"

namespace moldau::registry {

using connect::value;
using connect::value_kind;

namespace {

constexpr std::string_view version_property_name = "confluent:version";
/// Merging takes quadratic time.
constexpr std::size_t metadata_entries_max = 1000;

std::optional<value> read_metadata_text(const value& json) {
  if (json.kind() != value_kind::string) return std::nullopt;
  return json;
}

std::optional<value> read_metadata_set(const value& json) {
  if (json.kind() != value_kind::array || json.items().size() > metadata_entries_max) return std::nullopt;
  std::set<std::string_view> names;
  for (const value& each : json.items()) {
    if (each.kind() != value_kind::string) return std::nullopt;
    names.insert(each.text());
  }
  return value::array(std::vector<value>(names.begin(), names.end()));
}

std::optional<value> read_metadata_object(const value& json, std::optional<value> (*read_member)(const value&)) {
  if (json.kind() != value_kind::map || json.map_size() > metadata_entries_max) return std::nullopt;
  schema::json_members out;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    const auto member = read_member(json.map_value(i));
    if (!member) return std::nullopt;
    out.emplace_back(json.map_key(i), *member);
  }
  return value::map(out);
}

value without_empty_members(const value& json) {
  if (!schema::has_content(json)) return {};
  if (json.kind() != value_kind::map) return json;
  schema::json_members out;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    if (schema::has_content(json.map_value(i))) out.emplace_back(json.map_key(i), json.map_value(i));
  }
  return value::map(out);
}

/// A list of rules, or a sorted set of names.
value merged_list(const value& lower, const value& upper) {
  const auto name_of = [](const value& item) { return item.kind() == value_kind::map ? item["name"] : item; };
  std::vector<value> out;
  for (const value& each : lower.items()) {
    if (std::ranges::count(upper.items(), name_of(each), name_of) == 0) out.push_back(each);
  }
  out.insert(out.end(), upper.items().begin(), upper.items().end());
  // The order of rules matters.
  const auto is_name = [](const value& item) { return item.kind() == value_kind::string; };
  if (std::ranges::all_of(out, is_name)) {
    std::sort(out.begin(), out.end(), [](const value& a, const value& b) { return a.text() < b.text(); });
  }
  return value::array(out);
}

/// Below `levels`, a value of `upper` replaces that of `lower` as a whole.
value merged_json(const value& lower, const value& upper, int levels) {
  if (upper.is_null()) return lower;
  if (levels == 0 || lower.kind() != upper.kind()) return upper;
  if (upper.kind() == value_kind::array) return merged_list(lower, upper);
  if (upper.kind() != value_kind::map) return upper;
  schema::json_members out;
  for (std::size_t i = 0; i < lower.map_size(); ++i) {
    out.emplace_back(lower.map_key(i), merged_json(lower.map_value(i), upper[lower.map_key(i).text()], levels - 1));
  }
  for (std::size_t i = 0; i < upper.map_size(); ++i) {
    if (lower.find(upper.map_key(i).text()) == nullptr) out.emplace_back(upper.map_key(i), upper.map_value(i));
  }
  return value::map(out);
}

}  // namespace

contract contract::of(const value& metadata, const value& rule_set) {
  return {.metadata = without_empty_members(metadata), .rule_set = without_empty_members(rule_set)};
}

contract merged(const contract& lower, const contract& upper) {
  return {.metadata = merged_json(lower.metadata, upper.metadata, 2),
          .rule_set = merged_json(lower.rule_set, upper.rule_set, 2)};
}

result<value> read_metadata(const value& json) {
  if (json.is_null()) return json;
  const auto invalid = [] {
    return fail(errc::invalid_argument,
                "metadata may have \"properties\" (an object of strings), \"tags\" (an object of lists of strings) and "
                "\"sensitive\" (a list of strings), each with up to " +
                    std::to_string(metadata_entries_max) + " entries");
  };
  if (json.kind() != value_kind::map) return invalid();
  schema::json_members out;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    const std::string_view name = json.map_key(i).text();
    const value& given = json.map_value(i);
    if (given.is_null()) continue;
    const auto read = name == "properties"  ? read_metadata_object(given, read_metadata_text)
                      : name == "tags"      ? read_metadata_object(given, read_metadata_set)
                      : name == "sensitive" ? read_metadata_set(given)
                                            : std::nullopt;
    if (!read) return invalid();
    out.emplace_back(name, *read);
  }
  return schema::with_sorted_members(value::map(out));
}

value version_property(const value& metadata) {
  return metadata["properties"][version_property_name];
}

contract with_version(const contract& of, std::int32_t version) {
  const value properties = value::map({{version_property_name, std::to_string(version)}});
  return merged(of, {.metadata = value::map({{"properties", properties}})});
}

}  // namespace moldau::registry
