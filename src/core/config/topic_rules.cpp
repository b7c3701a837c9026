#include "core/config/topic_rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "core/config/mirror_marker.hpp"
#include "core/config/schema_validation.hpp"
#include "core/config/text.hpp"
#include "core/config/topic_config.hpp"

namespace moldau::config {
namespace {

constexpr std::string_view name_rule = "moldau.topic.rules.name.pattern";
constexpr std::string_view exemption_rule = "moldau.topic.rules.exempt.pattern";
constexpr std::string_view partitions_min_rule = "moldau.topic.rules.partitions.min";
constexpr std::string_view partitions_max_rule = "moldau.topic.rules.partitions.max";
constexpr std::string_view factor_min_rule = "moldau.topic.rules.replication.factor.min";
constexpr std::string_view factor_max_rule = "moldau.topic.rules.replication.factor.max";
constexpr std::string_view settings_rule = "moldau.topic.rules.settings";

/// Kafka's value of `local.retention.*` that stands for the total retention.
constexpr std::int64_t local_follows_total = -2;

std::unexpected<error> rule_violation(std::string_view topic, std::string_view property, std::string_view rule,
                                      std::string_view fact) {
  return fail(errc::policy_violation,
              fmt::format("Topic '{}' would break the rule {} ({}): {}.", topic, property, rule, fact));
}

bool is_retention_setting(const definition& def) {
  return def.name.starts_with("retention.") || def.name.starts_with("local.retention.");
}

bool is_numeric_setting(const definition& def) {
  return def.type == value_type::int32 || def.type == value_type::int64 || def.type == value_type::float64;
}

/// A negative retention is unlimited, so it lies above every bound.
long double magnitude_of(const definition& def, const value& number) {
  if (const auto* fraction = std::get_if<double>(&number)) return *fraction;
  const std::int64_t whole = std::get<std::int64_t>(number);
  return whole < 0 && is_retention_setting(def) ? std::numeric_limits<long double>::infinity()
                                                : static_cast<long double>(whole);
}

/// A bound, or a broker's default, may lie outside the range that a topic accepts.
result<value> parse_without_range(definition def, std::string_view text) {
  def.valid = {};
  return parse_value(def, text);
}

bool is_validation_setting(const definition& def) {
  return std::ranges::count(schema_validation_definitions(), def.name, &definition::name) > 0;
}

/// The settings of schema validation have several names. Returns the one that `topic` uses for `def`, or else `def`.
const definition& spelling_in_use(const settings& topic, const definition& def) {
  if (!is_validation_setting(def)) return def;
  for (const definition& other : schema_validation_definitions()) {
    const bool is_same = other.type == def.type && other.name.contains(".key.") == def.name.contains(".key.");
    if (is_same && topic.contains(other.name)) return other;
  }
  return def;
}

/// A subject name strategy is the same with and without its Java package.
value without_strategy_package(const definition& def, value given) {
  auto* const text = std::get_if<std::string>(&given);
  if (text != nullptr && is_validation_setting(def)) text->erase(0, text->rfind('.') + 1);
  return given;
}

value value_in_effect(const std::vector<described_config>& all, const definition& def) {
  const auto found = std::ranges::find(all, def.name, &described_config::name);
  if (found == all.end() || !found->value) return default_of(def);
  value out = without_strategy_package(def, parse_without_range(def, *found->value).value_or(default_of(def)));
  constexpr std::string_view local = "local.";
  if (def.name.starts_with(local) && out == value(local_follows_total)) {
    return value_in_effect(all, *find_topic_definition(def.name.substr(local.size())));
  }
  return out;
}

std::vector<described_config> describe_with_defaults(const broker_config& config, const settings& overrides,
                                                     const settings& defaults) {
  std::vector<described_config> out = describe_topic(config, overrides);
  for (described_config& one : out) {
    const auto found = defaults.find(one.name);
    if (found != defaults.end() && !overrides.contains(one.name)) one.value = found->second;
  }
  return out;
}

}  // namespace

std::string_view first_topic_rule(const broker_config& config) {
  for (const std::string_view name :
       {name_rule, partitions_min_rule, partitions_max_rule, factor_min_rule, factor_max_rule, settings_rule}) {
    if (!is_default(*find_broker_definition(name), config.effective(name))) return name;
  }
  return {};
}

bool is_rule_violation(errc code, std::string_view message) {
  return code == errc::policy_violation && message.contains(topic_rules_prefix);
}

bool is_cluster_topic(const broker_config& config, std::string_view name) {
  // The last is for the tiered storage of Apache Kafka's brokers.
  constexpr std::array<std::string_view, 5> fixed{"__consumer_offsets", "__transaction_state", "__share_group_state",
                                                  mirror_state_topic, "__remote_log_metadata"};
  return std::ranges::find(fixed, name) != fixed.end() || name == config.string(registry_topic_property);
}

result<topic_rules::setting_rule> topic_rules::setting_rule::parse(std::string_view text) {
  const std::size_t sign = text.find_first_of("<>=");
  if (sign == std::string_view::npos || (text[sign] != '=' && !text.substr(sign + 1).starts_with('='))) {
    return fail(errc::invalid_config,
                "write NAME<=NUMBER, NAME>=NUMBER or NAME=VALUE|VALUE, with commas between rules");
  }
  const std::string_view setting = trimmed(text.substr(0, sign));
  setting_rule out{.text = std::string(text), .setting = find_topic_definition(setting), .operands = {}};
  if (out.setting == nullptr) {
    const std::string_view nearest = nearest_topic_name(setting);
    return fail(errc::invalid_config, fmt::format("topics have no setting '{}'{}{}", setting,
                                                  nearest.empty() ? "" : "; the nearest is ", nearest));
  }
  if (text[sign] != '=') {
    if (!is_numeric_setting(*out.setting)) {
      return fail(errc::invalid_config, fmt::format("{} isn't a number, so it takes only '='", setting));
    }
    out.how = text[sign] == '<' ? relation::at_most : relation::at_least;
    MOLDAU_TRY_ASSIGN(value bound, parse_without_range(*out.setting, text.substr(sign + 2)));
    out.operands.push_back(std::move(bound));
    return out;
  }
  for (std::size_t from = sign + 1; from <= text.size();) {
    const std::size_t end = std::min(text.find('|', from), text.size());
    MOLDAU_TRY_ASSIGN(value choice, parse_value(*out.setting, trimmed(text.substr(from, end - from))));
    out.operands.push_back(without_strategy_package(*out.setting, std::move(choice)));
    from = end + 1;
  }
  return out;
}

bool topic_rules::setting_rule::allows(const value& given) const {
  if (how == relation::at_most) return magnitude_of(*setting, given) <= magnitude_of(*setting, operands.front());
  if (how == relation::at_least) return magnitude_of(*setting, given) >= magnitude_of(*setting, operands.front());
  const auto is_listed = [this](const value& one) { return std::ranges::find(operands, one) != operands.end(); };
  const auto* elements = std::get_if<std::vector<std::string>>(&given);
  if (elements == nullptr || elements->empty()) return is_listed(given);
  return std::ranges::all_of(*elements, [&](const std::string& one) { return is_listed(std::vector{one}); });
}

std::expected<topic_rules, mistake> topic_rules::read(const broker_config& config) {
  const auto refuse = [](std::string_view property, std::string_view why) {
    return std::unexpected(mistake{.name = std::string(property), .message = fmt::format("{}: {}.", property, why)});
  };
  topic_rules out;
  for (const auto& [property, into] : {std::pair{name_rule, &out.names_}, std::pair{exemption_rule, &out.exempt_}}) {
    if (config.string(property).empty()) continue;
    auto pattern = values::java_pattern::compile_for_topics(config.string(property));
    if (!pattern) return refuse(property, pattern.error().message);
    *into = *std::move(pattern);
  }
  if (first_topic_rule(config).empty()) return out;
  out.partitions_ = {.min = config.int32(partitions_min_rule), .max = config.int32(partitions_max_rule)};
  out.replication_factor_ = {.min = config.int32(factor_min_rule), .max = config.int32(factor_max_rule)};
  for (const std::string& text : config.list(settings_rule)) {
    auto parsed = setting_rule::parse(text);
    if (!parsed) return refuse(settings_rule, fmt::format("'{}' can't be used: {}", text, parsed.error().message));
    out.settings_.push_back(*std::move(parsed));
  }
  out.config_ = std::make_shared<const broker_config>(config);
  return out;
}

void topic_rules::add_broker(broker_id id, settings defaults) {
  defaults_.emplace(std::move(defaults), id);
}

bool topic_rules::covers(std::string_view topic) const {
  for (const auto& [defaults, broker] : defaults_) {
    const auto of_registry = defaults.find(registry_topic_property);
    if (of_registry != defaults.end() && of_registry->second == topic) return false;
  }
  return config_ != nullptr && !is_cluster_topic(*config_, topic) &&
         !(exempt_ && exempt_->matches(topic).value_or(false));
}

result<void> topic_rules::check_new_topic(std::string_view topic, std::int64_t partitions,
                                          std::int64_t replication_factor, const settings& overrides) const {
  if (!covers(topic)) return {};
  if (names_ && !names_->matches(topic).value_or(false)) {
    return rule_violation(topic, name_rule, names_->text(), "its name doesn't match");
  }
  if (partitions < partitions_.min) {
    return rule_violation(topic, partitions_min_rule, std::to_string(partitions_.min),
                          fmt::format("its number of partitions would be {}", partitions));
  }
  MOLDAU_TRY(check_growth(topic, partitions));
  MOLDAU_TRY(check_replication_factor(topic, replication_factor));
  return check_settings(topic, nullptr, overrides);
}

result<void> topic_rules::check_growth(std::string_view topic, std::int64_t partitions) const {
  if (partitions <= partitions_.max || !covers(topic)) return {};
  return rule_violation(topic, partitions_max_rule, std::to_string(partitions_.max),
                        fmt::format("its number of partitions would be {}", partitions));
}

result<void> topic_rules::check_replication_factor(std::string_view topic, std::int64_t factor) const {
  const bool is_low = factor < replication_factor_.min;
  if ((!is_low && factor <= replication_factor_.max) || !covers(topic)) return {};
  return rule_violation(topic, is_low ? factor_min_rule : factor_max_rule,
                        std::to_string(is_low ? replication_factor_.min : replication_factor_.max),
                        fmt::format("its replication factor would be {}", factor));
}

result<void> topic_rules::check_settings_change(std::string_view topic, const settings& before,
                                                const settings& after) const {
  return covers(topic) ? check_settings(topic, &before, after) : result<void>();
}

result<void> topic_rules::check_settings(std::string_view topic, const settings* before, const settings& after) const {
  if (settings_.empty()) return {};
  if (defaults_.empty()) return check_with_defaults(topic, before, after, {}, no_broker);
  // A partition may move to any broker.
  for (const auto& [defaults, broker] : defaults_)
    MOLDAU_TRY(check_with_defaults(topic, before, after, defaults, broker));
  return {};
}

result<void> topic_rules::check_with_defaults(std::string_view topic, const settings* before, const settings& after,
                                              const settings& defaults, broker_id broker) const {
  const std::vector<described_config> wanted = describe_with_defaults(*config_, after, defaults);
  for (const setting_rule& one : settings_) {
    const definition& used = spelling_in_use(after, *one.setting);
    const value given = value_in_effect(wanted, used);
    if (one.allows(given)) continue;
    if (before != nullptr && value_in_effect(describe_with_defaults(*config_, *before, defaults),
                                             spelling_in_use(*before, *one.setting)) == given) {
      continue;
    }
    const bool is_unlimited = is_retention_setting(*one.setting) && std::get<std::int64_t>(given) < 0;
    const std::string source =
        defaults_.size() > 1 ? fmt::format(", by default on broker {}", broker.value()) : ", by default";
    return rule_violation(
        topic, settings_rule, one.text,
        fmt::format("its {} would be {}{}{}", used.name, to_text(given).value_or("null"),
                    is_unlimited ? " (unlimited)" : "", after.contains(used.name) ? std::string() : source));
  }
  return {};
}

}  // namespace moldau::config
