#include "admin/backup/restore_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <utility>
#include <vector>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"
#include "core/config/topic_config.hpp"
#include "core/config/topic_rules.hpp"

namespace moldau::backup {
namespace {

std::string_view advise_on_refused_topic(const error& why) {
  if (why.code == errc::invalid_replication_factor) return " --replication-factor sets another.";
  if (config::is_rule_violation(why.code, why.message))
    return " --replication-factor and --config change the topic, and moldau.topic.rules.exempt.pattern exempts it.";
  if (why.code != errc::invalid_config) return "";
  return " --config replaces a setting, as in --config remote.storage.enable=false.";
}

/// The controller responds before all brokers know a new topic.
result<copy::topic_table> read_created_topics(const surroundings& with, const copy::topic_table& topics) {
  constexpr int attempts_max = 150;
  constexpr std::int64_t pause_ms = 200;
  for (int attempt = 1;; ++attempt) {
    MOLDAU_TRY_ASSIGN(auto out, copy::run_inline(copy::read_topic_settings(with.session(), topics)));
    const auto failed = std::ranges::find_if(out, [](const auto& one) { return one.second.failure.has_value(); });
    if (failed == out.end()) return out;
    const error& why = *failed->second.failure;
    if (why.code != errc::unknown_topic_or_partition || attempt == attempts_max) return std::unexpected(why);
    with.time.sleep_ms(pause_ms);
  }
}

/// A refused removal is only named.
result<void> change_topic_settings(const surroundings& with, const std::string& topic, const copy::topic_facts& present,
                                   const std::vector<client::config_change>& changes) {
  std::vector<client::config_change> values;
  std::vector<client::config_change> removals;
  for (const client::config_change& one : changes)
    (one.what == client::config_change::operation::remove ? removals : values).push_back(one);
  MOLDAU_TRY(copy::run_inline(copy::apply_settings(with.session(), {.name = topic}, values)));
  MOLDAU_TRY_ASSIGN(const auto refused,
                    copy::run_inline(copy::apply_accepted_settings(with.session(), {.name = topic}, removals)));
  for (const auto& [name, why] : refused)
    with.note(
        fmt::format("'{}' keeps {}={}, which the backup lacks: {}", topic, name, present.setting(name), why.message));
  return {};
}

bool has_expired_records(const surroundings& with, const saved_topic& topic, const copy::topic_facts& wanted) {
  const std::int64_t retention_ms = std::strtoll(wanted.setting("retention.ms").c_str(), nullptr, 10);
  const auto has_expired = [&](const saved_partition& one) {
    return !one.pieces.empty() && one.pieces.front().max_timestamp_ms >= 0 &&
           with.time.wall_ms() - one.pieces.front().max_timestamp_ms > retention_ms;
  };
  return wanted.setting("cleanup.policy").contains("delete") && retention_ms >= 0 &&
         std::ranges::any_of(topic.partitions, has_expired);
}

/// Lets expired records stay for another retention period, unless the backup or the operator has chosen otherwise.
result<void> keep_expired_records(const surroundings& with, const std::string& name, const copy::topic_facts& wanted) {
  const std::string property(config::keep_old_records_property);
  if (wanted.settings.contains(property) && wanted.settings.at(property).is_own) return {};
  MOLDAU_TRY_ASSIGN(const auto refused, copy::run_inline(copy::apply_accepted_settings(
                                            with.session(), {.name = name}, {{.name = property, .value = "true"}})));
  if (refused.empty()) {
    with.note(
        fmt::format("'{}' has records older than its retention.ms, so it gets {}=true, which keeps them for "
                    "another retention period",
                    name, property));
    return {};
  }
  with.note(
      fmt::format("'{}' has records older than its retention.ms, which the brokers will delete. To keep them, "
                  "delete the topic and restore it with --config retention.ms=-1",
                  name));
  return {};
}

}  // namespace

result<void> create_topics(const surroundings& with, const restore_planner& planner, copy::topic_table existing,
                           bool validate_only) {
  const copy::session at = with.session();
  copy::description cluster{.parts = {copy::part::topics}};
  MOLDAU_TRY_ASSIGN(cluster.topics, copy::run_inline(copy::read_topic_settings(at, std::move(existing))));
  MOLDAU_TRY_ASSIGN(copy::plan plan, planner.plan(cluster));
  for (auto& [name, changes] : plan.topics) {
    std::vector<client::config_change> later;
    if (!changes.is_new) later.swap(changes.settings);
    auto done = copy::run_inline(copy::apply_topic(at, name, changes, validate_only));
    if (!done && changes.is_new) {
      return fail(done.error().code, fmt::format("'{}' can't be created: {}{}", name, done.error().message,
                                                 advise_on_refused_topic(done.error())));
    }
    MOLDAU_TRY(done);
    if (validate_only) done = copy::run_inline(copy::apply_settings(at, {.name = name}, later, true));
    // The backup's ACLs may still give that right.
    if (done || done.error().code == errc::topic_authorization_failed) continue;
    return fail(done.error().code, fmt::format("nothing was changed, because '{}' can't get its settings: {}", name,
                                               done.error().message));
  }
  return {};
}

result<void> restore_topic_settings(const surroundings& with, const restore_planner& planner, const catalog& backup,
                                    const copy::topic_table& existing, older_backups& older) {
  copy::topic_table created;
  for (const auto& [name, topic] : planner.source.topics)
    created[name] = {.partitions = topic.partitions,
                     .replicas = (existing.contains(name) ? existing.at(name) : topic).replicas};
  copy::description cluster{.parts = {copy::part::topics}};
  MOLDAU_TRY_ASSIGN(cluster.topics, read_created_topics(with, created));
  copy::ledger before;
  for (const auto& [name, topic] : existing) {
    MOLDAU_TRY_ASSIGN(const auto restored, older.get_restored(with.store, name));
    for (const catalog* one : restored) {
      const auto earlier = one->topics.find(name);
      if (earlier != one->topics.end())
        before.topic_settings[name].insert(earlier->second.settings.begin(), earlier->second.settings.end());
    }
  }
  MOLDAU_TRY_ASSIGN(const copy::plan plan, planner.plan(cluster, before));
  for (const auto& [name, changes] : plan.topics)
    MOLDAU_TRY(change_topic_settings(with, name, cluster.topics.at(name), changes.settings));
  with.note_all(plan.reports);
  for (const auto& [name, topic] : backup.topics) {
    const auto planned = plan.topics.find(name);
    const bool gets_own_retention =
        planned != plan.topics.end() &&
        std::ranges::count(planned->second.settings, "retention.ms", &client::config_change::name) > 0;
    const bool keeps_by_default = !gets_own_retention && cluster.topics.at(name).setting(
                                                             std::string(config::keep_old_records_property)) == "true";
    const copy::topic_facts& wanted = planner.source.topics.at(name);
    if (!keeps_by_default && has_expired_records(with, topic, wanted))
      MOLDAU_TRY(keep_expired_records(with, name, wanted));
  }
  return {};
}

result<void> note_other_defaults(const surroundings& with, const catalog& backup) {
  if (backup.topic_defaults.empty() || backup.topics.empty()) return {};
  std::vector<client::config_resource> resources;
  for (const auto& [name, topic] : backup.topics) resources.push_back({.name = name});
  MOLDAU_TRY_ASSIGN(const auto described, with.wait_for_all(with.admin.describe_configs(std::move(resources))));
  std::map<std::string, std::string> differing;
  for (const auto& [resource, entries] : described) {
    for (const client::config_entry& one : *entries) {
      const auto saved = backup.topic_defaults.find(one.name);
      if (one.source != client::config_source::topic && one.value && saved != backup.topic_defaults.end() &&
          one.value != saved->second)
        differing[one.name] = *one.value;
    }
  }
  for (const auto& [name, value] : differing) {
    with.note(fmt::format("topics inherit {}={} here, and had {} at the source; --config sets it", name, value,
                          backup.topic_defaults.at(name)));
  }
  return {};
}

result<std::map<std::string, std::string>> read_origins(const surroundings& with,
                                                        const std::vector<std::string>& topics) {
  std::map<std::string, std::string> out;
  if (topics.empty()) return out;
  std::vector<client::config_resource> resources;
  for (const std::string& name : topics) resources.push_back({.name = name});
  MOLDAU_TRY_ASSIGN(const auto described, with.time.wait(with.admin.describe_configs(std::move(resources))));
  for (const auto& [resource, entries] : described) {
    if (!entries && entries.error().code == errc::topic_authorization_failed) continue;
    MOLDAU_TRY(entries);
    const auto found = std::ranges::find(*entries, config::origin_property, &client::config_entry::name);
    out[resource.name] = found == entries->end() ? "" : found->value.value_or("");
  }
  return out;
}

}  // namespace moldau::backup
