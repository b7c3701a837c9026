#include "admin/manifest/field_reader.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "core/base/nearest.hpp"
#include "core/config/text.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::manifest {
namespace {

std::string subject_of(const yaml_node& node) {
  return node.key.empty() ? "this entry" : fmt::format("'{}'", node.key);
}

std::string suggest_among(std::string_view typed, std::span<const std::string_view> names) {
  const std::string_view near = base::nearest(typed, names);
  return near.empty() ? fmt::format("expected one of {}", fmt::join(names, ", "))
                      : fmt::format("did you mean '{}'?", near);
}

/// Helm prints 604800000 as 6.048e+08, and Kubernetes hands that to Strimzi as an integer.
std::string expand_exponent(const std::string& text) {
  constexpr double exact_max = 1e15;
  const auto number = text.contains("e+") ? connect::detail::parse<double>(text) : std::nullopt;
  return number && std::abs(*number) < exact_max && *number == std::floor(*number) ? fmt::format("{:.0f}", *number)
                                                                                   : text;
}

}  // namespace

void field_reader::refuse(const yaml_node& at, std::string_view cause) const {
  mistakes.push_back(fmt::format("{}:{}: {}", path, at.line, cause));
}

void field_reader::warn(const yaml_node& at, std::string_view cause) const {
  warnings.push_back(fmt::format("{}:{}: {}", path, at.line, cause));
}

void field_reader::check_fields(const yaml_node& map, std::initializer_list<std::string_view> known) const {
  if (map.is_null()) return;
  if (map.type != yaml_node::form::map) return refuse(map, subject_of(map) + " must be a map of 'name: value'");
  for (const yaml_node& member : map.items) {
    if (std::ranges::count(known, member.key) == 0)
      refuse(member, fmt::format("unknown field '{}'; {}", member.key, suggest_among(member.key, known)));
  }
}

const yaml_node& field_reader::required(const yaml_node& map, std::string_view name) const {
  const yaml_node& found = map[name];
  const bool is_empty = found.is_null() || (found.type == yaml_node::form::scalar && found.text.empty());
  // A map without a line is missing itself.
  if (is_empty && map.line > 0) refuse(map, fmt::format("{} needs '{}'", subject_of(map), name));
  return found;
}

std::span<const yaml_node> field_reader::list(const yaml_node& node) const {
  if (node.is_null() || node.type == yaml_node::form::list) return node.items;
  refuse(node, subject_of(node) + " must be a list");
  return {};
}

std::string field_reader::text(const yaml_node& node) const {
  if (!node.is_null() && node.type != yaml_node::form::scalar)
    refuse(node, subject_of(node) + " must be a single value; put text with brackets or colons in quotes");
  if (node.has_unknown_tag) refuse(node, subject_of(node) + " has a YAML tag; put text that begins with '!' in quotes");
  return node.text;
}

std::int32_t field_reader::count(const yaml_node& node, std::int32_t most) const {
  if (node.is_null()) return -1;
  const auto number = connect::detail::parse<std::int32_t>(node.text);
  if (number && *number >= 1 && *number <= most) return *number;
  refuse(node, fmt::format("{} must be a whole number from 1 to {}, not '{}'", subject_of(node), most, node.text));
  return -1;
}

bool field_reader::flag(const yaml_node& node) const {
  return choice(node, std::to_array<std::string_view>({"false", "true", "no", "yes", "off", "on"})) % 2 == 1;
}

std::size_t field_reader::choice(const yaml_node& node, std::span<const std::string_view> names) const {
  if (node.is_null()) return 0;
  for (std::size_t index = 0; index < names.size(); ++index) {
    if (config::equal_ignoring_case(names[index], node.text)) return index;
  }
  refuse(node, fmt::format("{} can't be '{}'; {}", subject_of(node), node.text, suggest_among(node.text, names)));
  return 0;
}

copy::setting_values field_reader::settings(const yaml_node& config, location& at) const {
  copy::setting_values out;
  if (!config.is_null() && config.type != yaml_node::form::map) {
    refuse(config, "'config' must be a map of 'name: value'");
    return out;
  }
  for (const yaml_node& one : config.items) {
    at.lines[one.key] = one.line;
    std::vector<std::string> parts;
    for (const yaml_node& part : one.type == yaml_node::form::list ? list(one) : std::span(&one, 1)) {
      if (part.is_null()) refuse(one, subject_of(one) + " has no value; put an empty text or the word null in quotes");
      parts.push_back(part.is_plain ? expand_exponent(part.text) : text(part));
    }
    out[one.key] = fmt::format("{}", fmt::join(parts, ","));
  }
  return out;
}

}  // namespace moldau::manifest
