#include "server/metadata/topic_checks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "core/base/assert.hpp"
#include "core/config/schema_validation.hpp"
#include "core/config/topic_config.hpp"

namespace moldau::metadata {
namespace {

/// The broker has a feature for each default that isn't the built-in one, such as "moldau.default.retention.ms=1000".
constexpr std::string_view topic_defaults_feature = "moldau.defaults.version";
constexpr std::string_view topic_default_prefix = "moldau.default.";

config::settings topic_defaults_of(const broker_registration& broker, const image& latest) {
  config::settings out;
  for (const auto& [feature, versions] : broker.features) {
    const std::size_t equals = feature.find('=');
    if (!feature.starts_with(topic_default_prefix) || equals == std::string::npos) continue;
    out[feature.substr(0, equals).substr(topic_default_prefix.size())] = feature.substr(equals + 1);
  }
  const bool tells_defaults = broker.features.contains(topic_defaults_feature);
  const config_map& cluster_wide = latest.config_of(config_resource_type::broker, "");
  const config_map& own = latest.config_of(config_resource_type::broker, std::to_string(broker.id.value()));
  for (const config::definition* setting : config::topic_definitions()) {
    const auto synonyms = config::topic_synonyms(setting->name);
    if (synonyms.empty()) continue;
    if (tells_defaults && setting->default_value) out.emplace(setting->name, *setting->default_value);
    // Only the first synonym can be set at run time.
    for (const config_map* layer : {&cluster_wide, &own}) {
      const auto found = layer->find(synonyms.front());
      if (found != layer->end()) out[std::string(setting->name)] = found->second;
    }
  }
  return out;
}

}  // namespace

std::vector<std::string> topic_default_features(const config::broker_config& file) {
  std::vector<std::string> out{std::string(topic_defaults_feature)};
  const auto add = [&](const config::definition& setting, const std::optional<std::string>& value) {
    if (!value || value == config::to_text(config::default_of(setting))) return;
    out.push_back(fmt::format("{}{}={}", topic_default_prefix, setting.name, *value));
  };
  for (const config::described_config& one : config::describe_topic(file, {})) {
    add(*config::find_topic_definition(one.name), one.value);
  }
  add(*config::find_broker_definition(config::registry_topic_property), file.string(config::registry_topic_property));
  return out;
}

config::topic_rules topic_rules_in_effect(const controller_options& options, const image& latest) {
  const config_map& cluster_wide = latest.config_of(config_resource_type::broker, "");
  const auto is_rule = [](const auto& one) { return one.first.starts_with(config::topic_rules_prefix); };
  if (std::ranges::none_of(cluster_wide, is_rule) && config::first_topic_rule(*options.config).empty()) return {};
  config::broker_config effective = *options.config;
  // The node reports the dynamic values that this leaves out.
  static_cast<void>(effective.apply_dynamic(
      cluster_wide, latest.config_of(config_resource_type::broker, std::to_string(options.node.value()))));
  auto rules = config::topic_rules::read(effective);
  // Only an older controller can have stored rules that don't parse.
  if (!rules) rules = config::topic_rules::read(*options.config);
  MOLDAU_ASSERT(rules.has_value());
  for (const auto& [id, broker] : *latest.brokers) rules->add_broker(id, topic_defaults_of(*broker, latest));
  return *std::move(rules);
}

result<void> check_schema_validation_change(const controller_options& options, const image& latest,
                                            std::string_view topic, const config_map& before, const config_map& after) {
  const config::schema_validation wanted = config::schema_validation_of(after);
  if (!wanted.is_on()) return {};
  const config::schema_validation present = config::schema_validation_of(before);
  if ((present.key || !wanted.key) && (present.value || !wanted.value)) return {};
  if (config::is_cluster_topic(*options.config, topic)) {
    return fail(errc::invalid_config, fmt::format("{} is an internal topic, and can't have schema validation.", topic));
  }
  const auto refuse = [](broker_id id) {
    return fail(errc::invalid_config,
                fmt::format("Node {} runs Apache Kafka or an older moldau, and would ignore schema validation. Upgrade "
                            "every node first, and unregister brokers that are gone.",
                            id.value()));
  };
  for (const auto& [id, broker] : *latest.brokers) {
    if (!broker->features.contains(schema_validation_feature)) return refuse(id);
  }
  // Apache Kafka's controllers may drop topic settings that they don't know.
  for (const auto& [id, one] : *latest.controllers) {
    // A controller's registration stays after it has left the quorum.
    const bool is_voter = !options.is_voter || options.is_voter(id);
    if (is_voter && !one->features.contains(schema_validation_feature)) return refuse(id);
  }
  return {};
}

}  // namespace moldau::metadata
