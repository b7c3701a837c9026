#include "mirror/topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "backup/current_settings.hpp"
#include "backup/hidden_topics.hpp"
#include "backup/restore_settings.hpp"
#include "backup/topic_survey.hpp"
#include "config/definition.hpp"
#include "config/value.hpp"

namespace moldau::mirror {
namespace {

/// Throttles name brokers, and tiering depends on the cluster's object store.
bool belongs_to_cluster(std::string_view setting) {
  return setting.ends_with(".throttled.replicas") || setting.starts_with("remote.") || setting.starts_with("local.");
}

result<bool> matches_any(const std::vector<data::java_pattern>& patterns, const std::string& topic) {
  for (const data::java_pattern& pattern : patterns) {
    MOLDAU_TRY_ASSIGN(const bool is_match, pattern.matches(topic));
    if (is_match) return true;
  }
  return false;
}

void add_settings(const std::vector<client::config_entry>& entries, topic_facts& to) {
  for (const client::config_entry& one : entries) {
    if (one.name == config::mirror_property) {
      to.marker = config::mirror_marker::parse(one.value.value_or(""));
      if (!to.marker) to.failure = {errc::unsupported_version, "its moldau.mirror is of another version of moldau"};
    } else if (one.name == config::origin_property) {
      to.origin = config::topic_origin::parse(one.value.value_or(""));
    } else if (one.value) {
      to.settings[one.name] = {*one.value, one.source == client::config_source::topic};
    }
  }
}

rt::task<result<topic_table>> with_settings(site& at, topic_table topics) {
  if (topics.empty()) co_return topics;
  std::vector<client::config_resource> resources;
  for (const auto& [name, topic] : topics) resources.push_back({.name = name});
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait(at.admin().describe_configs(std::move(resources))));
  for (const auto& [resource, entries] : described) {
    if (entries) {
      add_settings(*entries, topics.at(resource.name));
    } else {
      topics.at(resource.name).failure = at.named(entries.error());
    }
  }
  co_return topics;
}

/// A source with few replicas has had `min.insync.replicas` lowered to their number.
void restore_lowered_minimum(const topic_facts& source, const topic_layout& earlier, std::string& minimum) {
  const auto before = earlier.settings.find("min.insync.replicas");
  if (before == earlier.settings.end() || minimum != std::to_string(source.replicas)) return;
  if (std::cmp_greater(std::strtoll(before->second.c_str(), nullptr, 10), source.replicas)) minimum = before->second;
}

/// Gives a copy the tiering that it had before a rejoin, as far as that fits the source's present settings. The brokers
/// would otherwise refuse those.
void plan_tiering(const topic_facts& source, const topic_facts& copy, const topic_layout* earlier,
                  settings_plan& plan) {
  std::map<std::string, std::string> changes;
  if (earlier != nullptr) {
    for (const auto& [name, value] : earlier->settings) {
      const auto present = copy.settings.find(name);
      if (belongs_to_cluster(name) && (present == copy.settings.end() || !present->second.is_own))
        changes[name] = value;
    }
  }
  const auto planned = [&](const std::string& name) {
    return changes.contains(name) ? changes.at(name) : copy.setting(name);
  };
  if (source.is_compacted() && changes.erase("remote.storage.enable") > 0)
    plan.left_out.emplace_back("its earlier tiering (the source is compacted)");
  for (const char* name : {"retention.ms", "retention.bytes"}) {
    const std::string local_name = fmt::format("local.{}", name);
    if (planned("remote.storage.enable") != "true" || planned(local_name).empty() || source.setting(name).empty())
      continue;
    const std::int64_t total = std::strtoll(source.setting(name).c_str(), nullptr, 10);
    const std::int64_t local = std::strtoll(planned(local_name).c_str(), nullptr, 10);
    // The value -2 stands for the total retention.
    const bool is_longer = total >= 0 && (local == -1 || local > total);
    if (local == -2 || local == total || (!is_longer && planned("remote.log.copy.disable") != "true")) continue;
    plan.left_out.push_back(fmt::format("its earlier {} (it follows the source's {} of {})", local_name, name, total));
    changes[local_name] = "-2";
  }
  for (const auto& [name, value] : changes) plan.changes.push_back({.name = name, .value = value});
}

}  // namespace

result<topic_filter> topic_filter::make_preferring_names(const scope& of) {
  topic_filter out;
  out.names_ = of.topics;
  for (const std::string& pattern : of.patterns) {
    MOLDAU_TRY_ASSIGN(out.patterns_.emplace_back(), data::java_pattern::compile(pattern));
  }
  for (const std::string& pattern : of.excluded) {
    MOLDAU_TRY_ASSIGN(out.excluded_.emplace_back(), data::java_pattern::compile(pattern));
  }
  return out;
}

result<topic_filter> topic_filter::make(const scope& of) {
  MOLDAU_TRY_ASSIGN(topic_filter out, make_preferring_names(of));
  for (const std::string& name : of.topics) {
    MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(out.excluded_, name));
    if (is_excluded) return fail(errc::invalid_argument, fmt::format("'{}' is both named and excluded", name));
  }
  return out;
}

result<bool> topic_filter::includes(const std::string& topic) const {
  if (std::ranges::count(names_, topic) > 0) return true;
  MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(excluded_, topic));
  if (is_excluded || (!excluded_prefix_.empty() && topic.starts_with(excluded_prefix_))) return false;
  if (names_.empty() && patterns_.empty()) return true;
  return matches_any(patterns_, topic);
}

std::string topic_facts::setting(const std::string& name) const {
  const auto found = settings.find(name);
  return found == settings.end() ? "" : found->second.value;
}

bool is_never_mirrored(std::string_view topic) {
  return topic == config::mirror_state_topic || topic == "__remote_log_metadata";
}

rt::task<result<topic_table>> list_topics(site& at, const topic_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_topics()));
  topic_table out;
  for (const client::listed_topic& one : listed) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen.includes(one.name));
    if (!is_chosen || one.is_internal || is_never_mirrored(one.name)) continue;
    out[one.name] = {.id = one.id, .partitions = one.partitions, .replicas = one.replication_factor};
    if (one.partitions == 0) out[one.name].failure = at.named({errc::leader_not_available, "it has no partitions yet"});
  }
  co_return out;
}

rt::task<result<void>> check_hidden_topics(site& at, const topic_filter& chosen, note_sink note) {
  constexpr auto timeout = backup::hidden_topic_search::timeout;
  backup::hidden_topic_search search;
  const auto acls = co_await at.wait(at.admin().describe_acls().within(timeout));
  if (search.take_acls(acls)) {
    const auto directories = co_await at.wait(at.admin().describe_log_dirs().within(timeout));
    search.take_log_dirs(directories);
    MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_topics()));
    MOLDAU_CO_TRY_ASSIGN(auto unlisted,
                         search.take_listing(listed, [&](const std::string& name) { return chosen.includes(name); }));
    if (!unlisted.empty()) {
      MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait(at.admin().describe_topics(std::move(unlisted))));
      search.take_descriptions(described);
    }
  }
  if (!search.gap().empty() && !at.cluster()->is_closed())
    note("the copy lacks any topics that this user may not describe at the source, " + search.gap());
  if (search.hidden().empty()) co_return result<void>();
  co_return fail(errc::topic_authorization_failed,
                 fmt::format("this user may not describe {} at the source, so the copy lacks them: grant the right, or "
                             "exclude them",
                             backup::join_some(search.hidden())));
}

rt::task<result<topic_table>> describe_topics(site& at, const topic_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_topics(at, chosen));
  co_return co_await with_settings(at, std::move(topics));
}

rt::task<result<void>> confirm_topics(site& at, const topic_filter& chosen, const topic_table& known) {
  const auto survey = co_await backup::survey_topics(*at.cluster());
  if (!survey) co_return std::unexpected(at.named(survey.error()));
  std::vector<client::listed_topic> listed;
  for (const auto& [name, topic] : known)
    listed.push_back({.name = name, .id = topic.id, .partitions = topic.partitions});
  const auto is_chosen = [&](const std::string& name) -> result<bool> {
    if (is_never_mirrored(name)) return false;
    return chosen.includes(name);
  };
  auto confirmed = survey->require_all_brokers();
  if (confirmed) confirmed = survey->confirm_topics(listed, is_chosen);
  if (!confirmed) co_return std::unexpected(at.named(confirmed.error()));
  co_return confirmed;
}

rt::task<result<topic_table>> list_confirmed_topics(site& at, const topic_filter& chosen) {
  client::retry_timer timer(*at.cluster(), at.cluster()->options().api_timeout_ms);
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_topics(at, chosen));
    const auto confirmed = co_await confirm_topics(at, chosen, topics);
    if (confirmed) co_return topics;
    if (!client::may_retry(confirmed.error().code) || !co_await timer.wait())
      co_return std::unexpected(confirmed.error());
  }
}

rt::task<result<topic_table>> describe_confirmed_topics(site& at, const topic_filter& chosen) {
  MOLDAU_CO_TRY_ASSIGN(topic_table topics, co_await list_confirmed_topics(at, chosen));
  co_return co_await with_settings(at, std::move(topics));
}

rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics) {
  if (topics.empty()) co_return result<void>();
  const auto survey = co_await backup::survey_leaders(*at.cluster(), std::move(topics));
  if (!survey) co_return std::unexpected(at.named(survey.error()));
  if (const auto all = survey->require_all_brokers(); !all) co_return std::unexpected(at.named(all.error()));
  co_return result<void>();
}

rt::task<result<void>> confirm_settings(site& at, topic_table& topics, client::persistence how) {
  std::vector<std::string> names;
  for (const auto& [name, topic] : topics) names.push_back(name);
  const auto described = co_await backup::describe_current_settings(*at.cluster(), std::move(names), how);
  if (!described) co_return std::unexpected(at.named(described.error()));
  for (const auto& [name, entries] : *described) {
    topic_facts& topic = topics.at(name);
    if (!entries) {
      topic.failure = at.named(entries.error());
      continue;
    }
    topic = {.id = topic.id, .partitions = topic.partitions, .replicas = topic.replicas};
    add_settings(*entries, topic);
  }
  co_return result<void>();
}

topic_layout layout_of(const topic_facts& topic, std::string source_cluster) {
  topic_layout out{.source_cluster = std::move(source_cluster), .replicas = topic.replicas};
  for (const auto& [name, setting] : topic.settings) {
    const bool is_kept = name == "min.insync.replicas" || belongs_to_cluster(name);
    if (setting.is_own && is_kept && !name.ends_with(".throttled.replicas")) out.settings[name] = setting.value;
  }
  return out;
}

rt::task<result<void>> write_origin(site& at, std::string topic, config::topic_origin origin, note_sink note) {
  std::map<client::config_resource, std::vector<client::config_change>> request;
  request[{.name = std::move(topic)}].push_back(
      {.name = std::string(config::origin_property), .value = origin.to_text()});
  const auto done = co_await at.wait_for_all(at.admin().alter_configs(std::move(request)));
  if (!done && done.error().code != errc::invalid_config) co_return std::unexpected(done.error());
  if (!done) note(std::string(backup::origin_refusal_note));
  co_return result<void>();
}

settings_plan plan_settings(const topic_facts& source, const topic_facts& copy, const topic_layout* earlier) {
  settings_plan out;
  std::map<std::string, topic_setting> wanted;
  for (const auto& [name, setting] : source.settings) {
    if (!setting.is_own && !backup::is_inherited_by_copies(name)) continue;
    if (name.ends_with(".throttled.replicas")) continue;
    const config::definition* known = config::find_topic_definition(name);
    if (known == nullptr) {
      out.left_out.push_back(name + " (Kafka 4 has no such setting)");
    } else if (belongs_to_cluster(name)) {
      out.left_out.push_back(name + " (tiering is the destination's choice)");
    } else if (const auto parsed = config::parse_value(*known, setting.value); !parsed) {
      out.left_out.push_back(fmt::format("{} ({})", name, parsed.error().message));
    } else {
      wanted[name] = {config::to_text(*parsed).value_or(setting.value), setting.is_own};
    }
  }
  if (const auto minimum = wanted.find("min.insync.replicas"); minimum != wanted.end()) {
    if (earlier != nullptr) restore_lowered_minimum(source, *earlier, minimum->second.value);
    if (std::cmp_greater(std::strtoll(minimum->second.value.c_str(), nullptr, 10), copy.replicas))
      minimum->second.value = std::to_string(copy.replicas);
  }
  for (const auto& [name, setting] : wanted) {
    const auto present = copy.settings.find(name);
    const bool is_equal = present != copy.settings.end() && present->second.value == setting.value;
    // A copy that doesn't exist yet inherits nothing that is known here. Its next plan adds the differences.
    const bool can_wait = present == copy.settings.end() && !setting.is_own && name != "cleanup.policy";
    if (can_wait || (is_equal && (present->second.is_own || !setting.is_own))) continue;
    out.changes.push_back({.name = name, .value = setting.value});
  }
  for (const auto& [name, setting] : copy.settings) {
    if (setting.is_own && !wanted.contains(name) && !belongs_to_cluster(name))
      out.changes.push_back({.name = name, .what = client::config_change::operation::remove});
  }
  plan_tiering(source, copy, earlier, out);
  return out;
}

rt::task<result<void>> write_marker(site& at, std::string topic, std::optional<config::mirror_marker> marker,
                                    std::vector<client::config_change> changes) {
  using operation = client::config_change::operation;
  changes.push_back({.name = std::string(config::mirror_property),
                     .what = marker ? operation::set : operation::remove,
                     .value = marker ? marker->to_text() : ""});
  std::map<client::config_resource, std::vector<client::config_change>> request;
  request[{.name = std::move(topic)}] = std::move(changes);
  MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().alter_configs(std::move(request))));
  co_return result<void>();
}

}  // namespace moldau::mirror
