#include "connect/connector_keys.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>

#include "connect/converters/auto_converter.hpp"
#include "connect/declared_keys.hpp"
#include "connect/transforms/unavailable.hpp"
#include "connect/validation.hpp"

namespace moldau::connect {
namespace {

/// The reason why a key has no effect; empty if it has one.
using ignored_reason = std::string;

ignored_reason check_version(const plugin& of, std::string_view wanted) {
  wanted = detail::trim(wanted);
  if (wanted.empty() || wanted == of.version) return {};
  return fmt::format("version {} is the only one loaded", of.version);
}

/// `key` is what follows the prefix of a transform, predicate or converter.
ignored_reason check_nested_key(const plugin* of, std::string_view key, std::string_view text) {
  // Validation reports a missing class.
  if (of == nullptr) return {};
  if (key == "plugin.version") return check_version(*of, text);
  const config_definition keys = of->definition();
  if (std::ranges::find(keys, key, &config_key::name) != keys.end()) return {};
  return fmt::format("{} has no such property", of->class_name);
}

/// Nothing if the key isn't one of a converter.
std::optional<ignored_reason> check_converter_key(plugins& known, const plugin& type, const settings& config,
                                                  std::string_view name) {
  for (const std::string_view role : converter_role_keys) {
    if (!name.starts_with(fmt::format("{}.", role))) continue;
    if (name == "key.converter.rows") return "value.converter.rows also covers the keys";
    if (!config.has(role) && !has_detection_settings(type, config, role))
      return fmt::format("it applies only if the connector also sets {}", role);
    const std::string_view converter = config.has(role) ? config.text(role) : auto_converter::class_name;
    return check_nested_key(known.find_any(converter), name.substr(role.size() + 1), config.text(name));
  }
  return std::nullopt;
}

/// Nothing if the key isn't one of a transform or predicate.
std::optional<ignored_reason> check_chain_key(plugins& known, const settings& config, std::string_view name) {
  for (const std::string_view list : chain_list_keys) {
    if (!name.starts_with(fmt::format("{}.", list))) continue;
    for (const std::string& alias : config.list(list)) {
      const std::string prefix = fmt::format("{}.{}.", list, alias);
      if (!name.starts_with(prefix)) continue;
      const std::string_view key = name.substr(prefix.size());
      if (key == "type" || (list == "transforms" && (key == "predicate" || key == "negate"))) return ignored_reason();
      return check_nested_key(known.find_any(config.text(prefix + "type")), key, config.text(name));
    }
    return fmt::format("its alias isn't listed in {}", list);
  }
  return std::nullopt;
}

ignored_reason check_connector_key(plugins& known, const plugin& type, const settings& config,
                                   const std::set<std::string, std::less<>>& defined, std::string_view name) {
  if (auto reason = check_converter_key(known, type, config, name)) return *std::move(reason);
  if (auto reason = check_chain_key(known, config, name)) return *std::move(reason);
  if (name == "moldau.edition") return "all connectors have the same defaults now";
  if (name == "connector.plugin.version") return check_version(type, config.text(name));
  if (name == "consumer.override.enable.auto.commit" && config.flag(name)) {
    return "the worker commits what a sink has written";
  }
  // The worker reads it for sinks and for transforms.
  if (name == placeholder_key && (type.kind == abi::plugin_kind::sink || config.has("transforms"))) return {};
  const bool is_topic_rule = type.kind == abi::plugin_kind::source && name.starts_with("topic.creation.");
  if (is_topic_rule || is_declared_key(defined, name)) return {};
  return fmt::format("{} declares no such property", type.class_name);
}

}  // namespace

bool has_detection_settings(const plugin& type, const settings& config, std::string_view role) {
  return type.kind == abi::plugin_kind::sink &&
         (config.has(fmt::format("{}.form", role)) || config.has(fmt::format("{}.rows", role)) ||
          config.has(fmt::format("{}.schema.registry.url", role)));
}

std::vector<std::string> ignored_connector_keys(plugins& known, const plugin& type, const properties& config) {
  std::set<std::string, std::less<>> defined;
  for (const listed_key& one : listed(known, type)) defined.insert(one.key.name);
  const settings given({}, config);
  std::vector<std::string> out;
  for (const auto& [name, text] : config) {
    const ignored_reason reason = check_connector_key(known, type, given, defined, name);
    if (!reason.empty()) out.push_back(fmt::format("{} is ignored: {}", name, reason));
  }
  return out;
}

}  // namespace moldau::connect
