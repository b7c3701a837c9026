#include "sql/views/durable/view_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "moldau/connect/config.hpp"
#include "sql/query/view_status.hpp"
#include "sql/views/runner/input_cuts.hpp"

namespace moldau::views {
namespace {

constexpr const char* compaction_lag_property = "max.compaction.lag.ms";
constexpr const char* retention_property = "retention.ms";
constexpr const char* one_day_ms = "86400000";

/// A new topic gets as many replicas as the best-replicated input, unless the brokers' default is higher.
result<std::int16_t> choose_replicas(client::admin& admin, const client::new_topic& wanted, const definition& view) {
  std::size_t replicas = 1;
  for (const input_topic& input : view.inputs) {
    MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, input.name));
    if (!topic || topic->partitions.empty()) continue;
    // A partition has more replicas while it is moved.
    const auto count = [](const client::described_partition& one) { return one.replicas.size(); };
    replicas = std::max(replicas, count(*std::ranges::min_element(topic->partitions, {}, count)));
  }
  if (replicas == 1) return wanted.replication_factor;
  MOLDAU_TRY_ASSIGN(const auto outcomes, admin.create_topics({wanted}, /*validate_only=*/true).get());
  const auto& by_default = outcomes.at(wanted.name);
  if (by_default && std::cmp_greater_equal(by_default->replication_factor, replicas)) return wanted.replication_factor;
  return static_cast<std::int16_t>(replicas);
}

}  // namespace

client::new_topic describe_state_topic(const std::string& view) {
  return {.name = sql::view_state_topic(view),
          .partitions = 3,
          .configs = {{"cleanup.policy", "compact"}, {"segment.bytes", "67108864"}, {"max.message.bytes", "33554432"}}};
}

client::new_topic describe_result_topic(const std::string& view, const plan& of) {
  return {
      .name = view, .partitions = 1, .configs = {{"cleanup.policy", of.key == key_kind::none ? "delete" : "compact"}}};
}

result<client::described_topic> ensure_topic(client::admin& admin, client::new_topic wanted, const definition* view,
                                             bool is_empty) {
  MOLDAU_TRY_ASSIGN(auto topic, describe_topic(admin, wanted.name));
  if (!topic) {
    if (view != nullptr) {
      MOLDAU_TRY_ASSIGN(wanted.replication_factor, choose_replicas(admin, wanted, *view));
    }
    MOLDAU_TRY_ASSIGN(auto outcomes, admin.create_topics({wanted}).get());
    // Hosted clusters limit these settings. The view works without them, unless a row of its state is very large.
    const auto is_limited = [](errc code) { return code == errc::policy_violation || code == errc::invalid_config; };
    if (!outcomes.at(wanted.name) && is_limited(outcomes.at(wanted.name).error().code) && wanted.configs.size() > 1) {
      std::erase_if(wanted.configs, [](const auto& config) { return config.first != "cleanup.policy"; });
      MOLDAU_TRY_ASSIGN(outcomes, admin.create_topics({wanted}).get());
    }
    const auto& made = outcomes.at(wanted.name);
    if (!made && made.error().code != errc::topic_already_exists) {
      return fail(made.error().code,
                  fmt::format("the topic '{}' can't be created: {}", wanted.name, made.error().message));
    }
    MOLDAU_TRY_ASSIGN(topic, describe_topic(admin, wanted.name));
    if (!topic) return fail(errc::leader_not_available, fmt::format("the topic '{}' isn't ready yet", wanted.name));
    if (made) return *topic;
  }
  const auto policy = wanted.configs.find("cleanup.policy");
  if (policy == wanted.configs.end()) return *topic;
  MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin, wanted.name));
  if (std::ssize(topic->partitions) >= wanted.partitions &&
      (configs.empty() || configs.at(policy->first) == policy->second)) {
    return *topic;
  }
  if (is_empty) {
    const client::config_resource resource{.name = wanted.name};
    const client::config_change change{.name = policy->first, .value = policy->second};
    MOLDAU_TRY_ASSIGN(const auto outcomes, admin.alter_configs({{resource, {change}}}).get());
    if (outcomes.at(resource)) return *topic;
  }
  return fail(errc::invalid_request,
              fmt::format("the view's topic '{0}' needs cleanup.policy={1}{2}\n  run 'moldau topic alter {0} -c "
                          "cleanup.policy={1}', and restart the view",
                          wanted.name, policy->second, wanted.partitions > 1 ? " and three partitions" : ""));
}

result<void> topic_settings::update(std::int64_t& retention_ms) {
  MOLDAU_TRY(set_defaults(sql::view_state_topic(name_), {{compaction_lag_property, one_day_ms}}));
  if (view_.plan.key != key_kind::none) {
    MOLDAU_TRY(set_defaults(name_, {{compaction_lag_property, one_day_ms},
                                    {"min.compaction.lag.ms", std::to_string(compaction_lag_min_ms)}}));
    return {};
  }
  MOLDAU_TRY_ASSIGN(const std::int64_t wanted_ms, find_input_retention_ms());
  MOLDAU_TRY_ASSIGN(const bool is_set,
                    set_defaults(name_, {{retention_property, std::to_string(wanted_ms)}, {"retention.bytes", "-1"}},
                                 std::to_string(retention_ms)));
  if (is_set) retention_ms = wanted_ms;
  return {};
}

result<std::int64_t> topic_settings::find_input_retention_ms() const {
  constexpr std::int64_t for_ever = -1;
  std::int64_t out = 1;
  for (std::size_t i = 0; i < view_.inputs.size(); ++i) {
    if (view_.plan.inputs[i].mode == input_mode::lookup) continue;
    MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin_, view_.inputs[i].name));
    if (configs.empty() || !configs.at("cleanup.policy").contains("delete")) return for_ever;
    const auto retention_ms = connect::detail::parse<std::int64_t>(configs.at(retention_property)).value_or(for_ever);
    if (retention_ms < 0) return for_ever;
    out = std::max(out, retention_ms);
  }
  return out;
}

result<bool> topic_settings::set_defaults(const std::string& topic, const std::map<std::string, std::string>& wanted,
                                          const std::string& own_retention) {
  const client::config_resource resource{.name = topic};
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_configs({resource}).get());
  const auto& entries = described.at(resource);
  if (!entries && entries.error().retriable()) return std::unexpected(entries.error());
  std::vector<client::config_change> changes;
  bool has_own_retention = false;
  std::int64_t own_lag_ms = compaction_lag_ms_;
  for (const client::config_entry& entry : entries.value_or(std::vector<client::config_entry>())) {
    const auto value = wanted.find(entry.name);
    if (value == wanted.end()) continue;
    const bool is_retention = entry.name == retention_property;
    if (entry.source != client::config_source::topic || (is_retention && entry.value == own_retention)) {
      has_own_retention |= is_retention;
      if (entry.value != value->second) changes.push_back({.name = entry.name, .value = value->second});
    } else if (entry.name == compaction_lag_property) {
      own_lag_ms = connect::detail::parse<std::int64_t>(entry.value.value_or("")).value_or(own_lag_ms);
    }
  }
  compaction_lag_ms_ = std::min(compaction_lag_ms_, own_lag_ms);
  if (own_lag_ms < compaction_lag_min_ms)
    std::erase_if(changes, [](const client::config_change& one) { return one.name == "min.compaction.lag.ms"; });
  result<void> done = entries ? result<void>() : std::unexpected(entries.error());
  if (!changes.empty()) {
    MOLDAU_TRY_ASSIGN(const auto outcomes, admin_.alter_configs({{resource, changes}}).get());
    done = outcomes.at(resource);
  }
  if (done) return has_own_retention;
  if (!std::exchange(has_warned_, true)) {
    std::string options;
    for (const auto& [name, value] : wanted) options += fmt::format(" -c {}={}", name, value);
    warn_(fmt::format("the view can't set how long '{0}' keeps its rows: {1}\n  run 'moldau topic alter {0}{2}'", topic,
                      done.error().message, options));
  }
  return false;
}

}  // namespace moldau::views
