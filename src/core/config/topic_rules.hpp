#pragma once

#include <cstdint>
#include <expected>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/config/definition.hpp"
#include "core/values/java_pattern.hpp"
#include "moldau/core/result.hpp"

namespace moldau::config {

inline constexpr std::string_view topic_rules_prefix = "moldau.topic.rules.";
inline constexpr std::string_view registry_topic_property = "moldau.schema.registry.topic";

/// The first `moldau.topic.rules.*` property that differs from its default; empty if there is none.
[[nodiscard]] std::string_view first_topic_rule(const broker_config& config);
/// Whether a controller's refusal comes from `topic_rules`. Its own limits use the same code.
[[nodiscard]] bool is_rule_violation(errc code, std::string_view message);
/// Whether nodes create the topic for themselves, so that rules and quotas on clients' topics don't apply.
[[nodiscard]] bool is_cluster_topic(const broker_config& config, std::string_view name);

/// The operator's bounds on topics, in place of Kafka's policy classes. Immutable.
///
/// The checks of changes look only at the part that changes, so a topic that is older than a rule can still be managed.
/// Errors of all checks: `errc::policy_violation`, with a sentence that names the property.
class topic_rules {
 public:
  /// Allows everything.
  topic_rules() = default;
  /// Errors: the first property that can't be used.
  [[nodiscard]] static std::expected<topic_rules, mistake> read(const broker_config& config);

  /// Makes the checks hold with this broker's defaults too: values by the names of topics' settings, and perhaps its
  /// `moldau.schema.registry.topic`. Those that it lacks come from the config of `read`.
  void add_broker(broker_id id, settings defaults);

  [[nodiscard]] result<void> check_new_topic(std::string_view topic, std::int64_t partitions,
                                             std::int64_t replication_factor, const settings& overrides) const;
  /// Any growth brings a topic closer to the minimum, so this checks the maximum.
  [[nodiscard]] result<void> check_growth(std::string_view topic, std::int64_t partitions) const;
  [[nodiscard]] result<void> check_replication_factor(std::string_view topic, std::int64_t factor) const;
  /// Checks the values in effect, so a deleted override counts with the broker's default.
  [[nodiscard]] result<void> check_settings_change(std::string_view topic, const settings& before,
                                                   const settings& after) const;

 private:
  struct bounds {
    std::int64_t min = 0;
    std::int64_t max = std::numeric_limits<std::int64_t>::max();
  };
  /// One entry of `moldau.topic.rules.settings`.
  struct setting_rule {
    enum class relation : std::uint8_t { at_most, at_least, one_of };
    std::string text;
    const definition* setting = nullptr;
    relation how = relation::one_of;
    std::vector<value> operands;

    [[nodiscard]] static result<setting_rule> parse(std::string_view text);
    [[nodiscard]] bool allows(const value& given) const;
  };

  [[nodiscard]] bool covers(std::string_view topic) const;
  [[nodiscard]] result<void> check_settings(std::string_view topic, const settings* before,
                                            const settings& after) const;
  [[nodiscard]] result<void> check_with_defaults(std::string_view topic, const settings* before, const settings& after,
                                                 const settings& defaults, broker_id broker) const;

  /// Null if there are no rules.
  std::shared_ptr<const broker_config> config_;
  std::optional<values::java_pattern> names_;
  std::optional<values::java_pattern> exempt_;
  bounds partitions_;
  bounds replication_factor_;
  std::vector<setting_rule> settings_;
  /// Each distinct set of defaults, with the first broker that has it.
  std::map<settings, broker_id> defaults_;
};

}  // namespace moldau::config
