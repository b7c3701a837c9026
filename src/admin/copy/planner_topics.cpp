#include "admin/copy/planner_parts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/copy/replicas.hpp"
#include "core/config/definition.hpp"
#include "core/config/topic_config.hpp"
#include "core/config/value.hpp"

namespace moldau::copy {
namespace {

using setting_table = std::map<std::string, topic_setting>;

struct settings_plan {
  std::vector<client::config_change> changes;
  /// The source's settings that the copy doesn't get, each with its reason.
  std::vector<std::string> left_out;
};

/// Throttles name brokers, and tiering depends on the cluster's object store.
bool belongs_to_cluster(std::string_view setting) {
  return setting.ends_with(".throttled.replicas") || setting.starts_with("remote.") || setting.starts_with("local.");
}

/// A source with few replicas has had `min.insync.replicas` lowered to their number.
void restore_lowered_minimum(const topic_facts& source, const topic_layout& earlier, setting_table& wanted) {
  const std::string name = "min.insync.replicas";
  const auto before = earlier.settings.find(name);
  if (before == earlier.settings.end() || source.setting(name) != std::to_string(source.replicas)) return;
  if (std::cmp_greater(std::strtoll(before->second.c_str(), nullptr, 10), source.replicas))
    wanted[name] = {before->second, true};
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

setting_table choose_mirrored_settings(const topic_facts& source, std::vector<std::string>& left_out) {
  setting_table out;
  for (const auto& [name, setting] : source.settings) {
    if (!setting.is_own && !is_inherited_by_copies(name)) continue;
    if (name.ends_with(".throttled.replicas")) continue;
    const config::definition* known = config::find_topic_definition(name);
    if (known == nullptr) {
      left_out.push_back(name + " (Kafka 4 has no such setting)");
    } else if (belongs_to_cluster(name)) {
      left_out.push_back(name + " (tiering is the destination's choice)");
    } else if (const auto parsed = config::parse_value(*known, setting.value); !parsed) {
      left_out.push_back(fmt::format("{} ({})", name, parsed.error().message));
    } else {
      out[name] = {config::to_text(*parsed).value_or(setting.value), setting.is_own};
    }
  }
  return out;
}

/// Sets the wanted values, and removes all other settings of the copy apart from its throttles and automatic ones.
std::vector<client::config_change> diff_settings(const setting_table& wanted, const topic_facts& copy) {
  std::vector<client::config_change> out;
  for (const auto& [name, setting] : wanted) {
    const auto present = copy.settings.find(name);
    const bool is_equal = present != copy.settings.end() && present->second.value == setting.value;
    // The defaults of a copy that doesn't exist yet are unknown. Its next plan adds the differences.
    const bool can_wait = present == copy.settings.end() && !setting.is_own;
    if (can_wait || (is_equal && (present->second.is_own || !setting.is_own))) continue;
    out.push_back({.name = name, .value = setting.value});
  }
  for (const auto& [name, setting] : copy.settings) {
    if (config::is_automatic_setting(name, setting.value, copy.replicas)) continue;
    if (setting.is_own && !wanted.contains(name) && !name.ends_with(".throttled.replicas"))
      out.push_back({.name = name, .what = client::config_change::operation::remove});
  }
  return out;
}

/// The changes that give a mirrored `copy` the source's settings. `earlier` may be null.
settings_plan plan_mirrored_settings(const topic_facts& source, const topic_facts& copy, const topic_layout* earlier) {
  settings_plan out;
  setting_table wanted = choose_mirrored_settings(source, out.left_out);
  for (auto& [name, setting] : wanted) {
    // A new copy must never be cleaned by another policy than its source's.
    if (name == "cleanup.policy" && !copy.settings.contains(name)) setting.is_own = true;
    // The first direction has turned this cluster's default into a setting of the source's topic.
    if (earlier != nullptr && earlier->inherited.contains(name) && earlier->inherited.at(name) == setting.value)
      setting.is_own = false;
  }
  if (earlier != nullptr) restore_lowered_minimum(source, *earlier, wanted);
  if (const auto minimum = wanted.find("min.insync.replicas");
      minimum != wanted.end() &&
      std::cmp_greater(std::strtoll(minimum->second.value.c_str(), nullptr, 10), copy.replicas)) {
    // A minimum of 1 is inherited if possible. As the copy's own it would count as a choice, and never be raised.
    minimum->second = {std::to_string(copy.replicas), copy.replicas > 1};
  }
  out.changes = diff_settings(wanted, copy);
  std::erase_if(out.changes, [](const client::config_change& one) { return belongs_to_cluster(one.name); });
  plan_tiering(source, copy, earlier, out);
  return out;
}

std::size_t choose_replicas(const plan_request& asked, const std::string& topic) {
  const std::size_t of_source = asked.source.topics.at(topic).replicas;
  const std::size_t brokers = asked.destination.brokers;
  if (asked.how != mode::follow && asked.how != mode::plain) return of_source;
  if (asked.replicas > 0) return asked.replicas;
  if (const auto earlier = asked.before.layouts.find(topic); earlier != asked.before.layouts.end())
    return std::max(earlier->second.replicas, std::min(of_source, brokers));
  return std::max<std::size_t>(std::min(replicas_of_copy(of_source, asked.source.brokers, brokers), brokers), 1);
}

std::vector<client::config_change> plan_followed_settings(const plan_request& asked, const std::string& topic,
                                                          const topic_facts& copy, std::vector<std::string>& reports) {
  const auto earlier = asked.before.layouts.find(topic);
  settings_plan settings = plan_mirrored_settings(asked.source.topics.at(topic), copy,
                                                  earlier == asked.before.layouts.end() ? nullptr : &earlier->second);
  if (!settings.left_out.empty())
    reports.push_back(fmt::format("the copy of '{}' doesn't get {}", topic, join_some(settings.left_out)));
  return std::move(settings.changes);
}

void report_replicas(const plan_request& asked, const std::string& topic, std::size_t present,
                     std::vector<std::string>& reports) {
  const std::size_t wanted = choose_replicas(asked, topic);
  if (asked.how != mode::follow) {
    if (present != wanted && asked.how != mode::plain)
      reports.push_back(fmt::format("'{}' keeps its replication factor {} in place of {}", topic, present, wanted));
  } else if (present < wanted) {
    reports.push_back(
        fmt::format("warning: the copy of '{0}' has {1} replica(s) in place of {2}. Run 'moldau cluster replicate {2} "
                    "{0}' at the destination",
                    topic, present, wanted));
  }
}

/// A writable topic may have settings of its own, so only those in the ledger are removed.
std::vector<client::config_change> plan_loaded_settings(const plan_request& asked, const std::string& topic,
                                                        const topic_facts& copy, std::vector<std::string>& reports) {
  setting_table wanted = asked.source.topics.at(topic).settings;
  std::erase_if(wanted, [](const auto& one) { return !one.second.is_own && !is_inherited_by_copies(one.first); });
  std::vector<client::config_change> out;
  for (const client::config_change& change : diff_settings(wanted, copy)) {
    const topic_setting& present = find_or_empty(copy.settings, change.name);
    const bool is_removal = change.what == client::config_change::operation::remove;
    if (is_removal && !find_or_empty(asked.before.topic_settings, topic).contains({change.name, present.value})) {
      reports.push_back(
          fmt::format("'{}' keeps {}={}, which {} lacks", topic, change.name, present.value, asked.source_name));
      continue;
    }
    if (!is_removal && present.is_own)
      reports.push_back(fmt::format("'{}' gets {}'s {}={} in place of {}", topic, asked.source_name, change.name,
                                    change.value, present.value));
    out.push_back(change);
  }
  return out;
}

}  // namespace

bool is_inherited_by_copies(std::string_view setting) {
  // These decide which records a topic takes and keeps.
  constexpr std::array<std::string_view, 7> names{"cleanup.policy",        "retention.ms",      "retention.bytes",
                                                  "delete.retention.ms",   "max.message.bytes", "min.compaction.lag.ms",
                                                  "message.timestamp.type"};
  return std::ranges::count(names, setting) > 0;
}

topic_layout layout_of(const topic_facts& topic, std::string source_cluster) {
  topic_layout out{.source_cluster = std::move(source_cluster), .replicas = topic.replicas};
  for (const auto& [name, setting] : topic.settings) {
    const bool is_kept = name == "min.insync.replicas" || belongs_to_cluster(name);
    if (setting.is_own && is_kept && !name.ends_with(".throttled.replicas")) out.settings[name] = setting.value;
    if (!setting.is_own && is_inherited_by_copies(name)) out.inherited[name] = setting.value;
  }
  return out;
}

result<void> plan_topics(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(const name_filter chosen, name_filter::make(asked.filters));
  for (const auto& [name, source] : asked.source.topics) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    const std::string target = asked.name_of_copy(name);
    const bool is_new = !asked.destination.topics.contains(target);
    if (!is_chosen || source.failure || asked.before.promoted.contains(name) || asked.before.leftovers.contains(name) ||
        (is_new && into.obstacle))
      continue;
    topic_changes changes{.is_new = is_new, .replicas = is_new ? choose_replicas(asked, name) : 0};
    const topic_facts missing{.replicas = changes.replicas};
    const topic_facts& copy = is_new ? missing : asked.destination.topics.at(target);
    if (copy.partitions < source.partitions) changes.partitions = source.partitions;
    if (copy.failure) {
      into.reports.push_back(fmt::format("the settings of '{}' are unknown: {}", target, copy.failure->message));
    } else if (asked.how == mode::follow) {
      changes.settings = plan_followed_settings(asked, name, copy, into.reports);
    } else if (asked.how != mode::plain) {
      changes.settings = plan_loaded_settings(asked, name, copy, into.reports);
    } else if (is_new) {
      changes.settings = plan_new_plain_settings(asked, name, into.reports);
    } else {
      check_plain_copy(asked, name, into);
    }
    report_replicas(asked, name, copy.replicas, into.reports);
    if (is_new || changes.partitions > 0 || !changes.settings.empty()) into.topics[target] = std::move(changes);
  }
  return {};
}

}  // namespace moldau::copy
