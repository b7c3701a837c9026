#include "metadata/topic_checks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/assert.hpp"
#include "config/schema_validation.hpp"

namespace moldau::metadata {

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
