#include "connect/tasks/captured_topic.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "connect/tasks/topic_notes.hpp"
#include "connect/tasks/topic_rules.hpp"

namespace moldau::connect {
namespace {

using topic_settings = std::map<std::string, std::string>;

bool is_expiry_setting(std::string_view name) {
  return name == "cleanup.policy" || name == "retention.ms" || name == "retention.bytes";
}

/// Empty unless the record is a captured row.
topic_settings choose_captured_settings(const environment& env, const abi::record& sent, const abi::record& made) {
  const schema& type = schema::borrowed(made.value_type);
  const bool is_event = type && type.name().ends_with(".Envelope");
  const bool is_document =
      env.connector->class_name.ends_with("MongoSourceConnector") && !detail::view(made.topic).starts_with("__");
  // An outbox holds messages, not rows.
  const bool is_outbox = std::ranges::any_of(env.config, [](const auto& one) {
    return one.first.starts_with("transforms.") && one.second.ends_with("EventRouter");
  });
  if ((!is_event && !is_document) || (is_outbox && detail::view(sent.topic) != detail::view(made.topic))) return {};
  const value& key = value::borrowed(sent.key);
  const bool has_own_key = is_event && !key.is_null() && key == value::borrowed(made.key) &&
                           detail::view(sent.topic) == detail::view(made.topic) &&
                           !env.config.contains("message.key.columns") &&
                           settings({}, env.config).text("capture.mode") != "change_streams";
  if (!has_own_key) return {{"retention.ms", "-1"}};
  // A reader that is less than a week behind sees every change.
  constexpr const char* week_ms = "604800000";
  return {{"cleanup.policy", "compact"}, {"min.compaction.lag.ms", week_ms}, {"delete.retention.ms", week_ms}};
}

/// Whether the topic keeps its rows afterwards, or has the user's own settings.
result<bool> adjust_existing_topic(const environment& env, task_status& status, const std::string& name,
                                   const topic_settings& chosen) {
  const auto wait = [&](auto call) { return status.wait(std::move(call), stall::brokers, "the brokers"); };
  MOLDAU_TRY_ASSIGN(auto options, env.worker->admin_options(env.id.connector, env.config));
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(std::move(options)));
  const client::config_resource resource{.name = name};
  MOLDAU_TRY_ASSIGN(const auto described, wait(admin.describe_configs({resource})));
  MOLDAU_TRY_ASSIGN(const std::vector<client::config_entry> entries, described.at(resource));
  const auto is_settled = [](const client::config_entry& one) {
    return (is_expiry_setting(one.name) && one.source == client::config_source::topic) ||
           (one.name == "retention.ms" && one.value == "-1") ||
           (one.name == "cleanup.policy" && one.value == "compact");
  };
  if (std::ranges::any_of(entries, is_settled)) return true;
  MOLDAU_TRY_ASSIGN(const bool has_records, has_had_records(status, admin, {name}));
  if (has_records) return false;
  std::vector<client::config_change> changes;
  for (const auto& [key, text] : chosen) changes.push_back({.name = key, .value = text});
  MOLDAU_TRY_ASSIGN(const auto altered, wait(admin.alter_configs({{resource, changes}})));
  return altered.at(resource).has_value();
}

}  // namespace

bool create_captured_topic(const environment& env, task_status& status, client::new_topic wanted,
                           const abi::record& sent, const abi::record& made) {
  const topic_settings chosen = choose_captured_settings(env, sent, made);
  const auto is_own_choice = [](const auto& one) { return is_expiry_setting(one.first); };
  if (chosen.empty() || std::ranges::any_of(wanted.configs, is_own_choice)) return false;
  wanted.configs.insert(chosen.begin(), chosen.end());
  const result<bool> is_created = ensure_topic(env, status, wanted);
  if (is_created.value_or(false)) return true;
  if (!is_created || !adjust_existing_topic(env, status, wanted.name, chosen).value_or(false)) {
    std::string flags;
    for (const auto& [key, text] : chosen) flags += fmt::format(" -c {}={}", key, text);
    status.warn("expiry of " + wanted.name,
                fmt::format("Rows that don't change may expire from the topic {0}. To keep them, run 'moldau topic "
                            "alter {0}{1}'. To let them expire, give the topic a retention.ms of its own",
                            wanted.name, flags));
  }
  return is_created.has_value();
}

}  // namespace moldau::connect
