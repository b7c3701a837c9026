#include "backup/cluster_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "config/topic_rules.hpp"

namespace moldau::backup {
namespace {

using client::resource_type;

constexpr std::chrono::seconds single_broker_timeout(10);

/// Turns a refusal, as for a lack of rights or by an old broker, into a line of `left_out`. An outage stays an error.
result<void> note_refusal(const error& why, std::string_view part, catalog& into) {
  if (why.retriable()) return fail(why.code, fmt::format("{} can't be read: {}", part, why.message));
  into.left_out.push_back(fmt::format("{} ({})", part, why.message));
  return {};
}

/// Brokers before Kafka 4.1 can't list the groups that have settings. Those before 4.0 have no such settings.
result<std::vector<client::config_resource>> list_configured_groups(const surroundings& with) {
  auto listed = with.time.wait(with.admin.list_config_resources({resource_type::group}));
  if (listed || listed.error().code != errc::unsupported_version) return listed;
  MOLDAU_TRY_ASSIGN(const auto groups, with.time.wait(with.admin.list_groups()));
  std::vector<client::config_resource> out;
  for (const client::listed_group& one : groups) {
    if (!one.type.empty() && one.type != "classic" && one.type != "Classic")
      out.push_back({resource_type::group, one.id});
  }
  return out;
}

result<void> save_group_settings(const surroundings& with, catalog& into) {
  auto resources = list_configured_groups(with);
  if (!resources) return note_refusal(resources.error(), "the settings of groups", into);
  if (resources->empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto described, with.time.wait(with.admin.describe_configs(*std::move(resources))));
  for (const auto& [resource, entries] : described) {
    if (!entries) {
      MOLDAU_TRY(note_refusal(entries.error(), fmt::format("the settings of the group '{}'", resource.name), into));
      continue;
    }
    for (const client::config_entry& one : *entries) {
      if (one.source == client::config_source::group && one.value)
        into.group_settings[resource.name][one.name] = *one.value;
    }
  }
  return {};
}

result<void> save_quotas(const surroundings& with, catalog& into) {
  auto quotas = with.time.wait(with.admin.describe_client_quotas());
  if (!quotas) return note_refusal(quotas.error(), "the quotas", into);
  into.quotas = *std::move(quotas);
  return {};
}

/// The protocol gives out neither a user's salt nor the keys.
result<void> name_users(const surroundings& with, catalog& into) {
  const auto users = with.wait_for_all(with.admin.describe_users());
  if (!users) return note_refusal(users.error(), "the SCRAM users", into);
  for (const auto& [name, credentials] : *users) {
    std::vector<std::string> mechanisms;
    for (const client::scram_credential_info& one : *credentials)
      mechanisms.emplace_back(one.mechanism == client::scram_mechanism::sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
    into.users[name] = join_some(mechanisms);
  }
  if (into.users.empty()) return {};
  std::vector<std::string> named;
  for (const auto& [name, mechanisms] : into.users) named.push_back(fmt::format("'{}' ({})", name, mechanisms));
  into.left_out.push_back("the passwords of the SCRAM users " + join_some(named));
  return {};
}

/// They belong to the old machines, and some are secret.
result<void> name_broker_settings(const surroundings& with, catalog& into) {
  const client::config_resource all_brokers{resource_type::broker, ""};
  const auto described = with.wait_for_all(with.admin.describe_configs({all_brokers}));
  if (!described) return note_refusal(described.error(), "the brokers' settings", into);
  std::vector<std::string> named;
  for (const auto& [resource, entries] : *described) {
    for (const client::config_entry& one : *entries) {
      // The controller sets this one by itself.
      if (one.name == "min.insync.replicas" && one.value == "1") continue;
      if (one.name.starts_with(config::topic_rules_prefix)) continue;
      if (one.source == client::config_source::cluster) named.push_back(one.name);
    }
  }
  if (!named.empty()) into.left_out.push_back("the cluster-wide broker settings " + join_some(named));
  return {};
}

/// Those that are set for the cluster, or else for one of its brokers, which may be in its file.
result<std::map<std::string, std::string>> describe_topic_rules(const surroundings& with) {
  MOLDAU_TRY_ASSIGN(const auto cluster, with.time.wait(with.admin.describe_cluster()));
  MOLDAU_TRY_ASSIGN(auto described, with.wait_for_all(with.admin.describe_configs({{resource_type::broker, ""}})));
  for (const client::cluster_node& node : cluster.nodes) {
    const client::config_resource broker{resource_type::broker, std::to_string(node.id.value())};
    auto own = with.wait_for_all(with.admin.describe_configs({broker}).within(single_broker_timeout));
    // That broker may have just died.
    if (!own && own.error().retriable() && node.id != cluster.nodes.back().id) continue;
    MOLDAU_TRY(own);
    described.merge(*own);
    break;
  }
  std::map<std::string, std::string> out;
  for (const auto& [resource, entries] : described) {
    for (const client::config_entry& one : *entries) {
      const bool is_set = one.value && one.source != client::config_source::default_value;
      if (is_set && one.name.starts_with(config::topic_rules_prefix)) out.emplace(one.name, *one.value);
    }
  }
  return out;
}

result<void> save_topic_rules(const surroundings& with, catalog& into) {
  auto rules = describe_topic_rules(with);
  if (!rules) return note_refusal(rules.error(), "the rules for topics", into);
  into.topic_rules = *std::move(rules);
  return {};
}

result<void> restore_settings_of(const surroundings& with, const std::string& group,
                                 std::map<std::string, std::string> settings, bool keeps_present) {
  const client::config_resource resource{resource_type::group, group};
  if (keeps_present) {
    MOLDAU_TRY_ASSIGN(const auto present, with.wait_for_all(with.admin.describe_configs({resource})));
    for (const client::config_entry& one : *present.at(resource)) {
      if (one.source == client::config_source::group) settings.erase(one.name);
    }
  }
  std::vector<client::config_change> changes;
  for (const auto& [name, value] : settings) changes.push_back({.name = name, .value = value});
  if (!changes.empty()) MOLDAU_TRY(with.wait_for_all(with.admin.alter_configs({{resource, std::move(changes)}})));
  return {};
}

std::string describe_entity(const client::quota_entity& of) {
  std::vector<std::string> parts;
  for (const auto& [type, name] : of)
    parts.push_back(name ? fmt::format("{} '{}'", type, *name) : fmt::format("the default {}", type));
  return join_some(parts, " with ");
}

}  // namespace

result<void> save_settings(const surroundings& with, catalog& into) {
  MOLDAU_TRY(save_group_settings(with, into));
  MOLDAU_TRY(save_quotas(with, into));
  MOLDAU_TRY(name_users(with, into));
  MOLDAU_TRY(save_topic_rules(with, into));
  return name_broker_settings(with, into);
}

result<void> restore_topic_rules(const surroundings& with, const catalog& from) {
  if (from.topic_rules.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto present, describe_topic_rules(with));
  if (present == from.topic_rules) return {};
  std::vector<client::config_change> changes;
  std::vector<std::string> named;
  for (const auto& [name, value] : from.topic_rules) {
    changes.push_back({.name = name, .value = value});
    named.push_back(fmt::format("{}={}", name, value));
  }
  if (!present.empty()) {
    with.note("this cluster keeps its own rules for topics. The backup has " + join_some(named));
    return {};
  }
  const auto done = with.wait_for_all(with.admin.alter_configs({{{resource_type::broker, ""}, changes}}));
  if (!done) return fail(done.error().code, "the rules for topics are refused: " + done.error().message);
  with.note("the rules for topics now apply here too: " + join_some(named));
  return {};
}

result<void> note_extra_settings(const surroundings& with, const catalog& backup) {
  catalog present;
  MOLDAU_TRY(save_group_settings(with, present));
  MOLDAU_TRY(save_quotas(with, present));
  MOLDAU_TRY(save_topic_rules(with, present));
  std::vector<std::string> extra;
  // `restore_topic_rules` names the other differences.
  if (backup.topic_rules.empty()) {
    for (const auto& [name, value] : present.topic_rules) extra.push_back(fmt::format("the rule {}={}", name, value));
  }
  for (const auto& [group, settings] : present.group_settings) {
    const auto saved = backup.group_settings.find(group);
    for (const auto& [name, value] : settings) {
      if (saved == backup.group_settings.end() || !saved->second.contains(name))
        extra.push_back(fmt::format("{} of the group '{}'", name, group));
    }
  }
  for (const auto& [entity, values] : present.quotas) {
    const auto saved = backup.quotas.find(entity);
    for (const auto& [kind, value] : values) {
      if (saved == backup.quotas.end() || !saved->second.contains(kind))
        extra.push_back(fmt::format("the quota {} of {}", kind, describe_entity(entity)));
    }
  }
  for (const std::string& one : extra) with.note(one + " stays, although the backup lacks it");
  return {};
}

result<void> restore_group_settings(const surroundings& with, const catalog& from, bool keeps_present) {
  std::vector<std::string> refusals;
  for (const auto& [group, settings] : from.group_settings) {
    const auto done = restore_settings_of(with, group, settings, keeps_present);
    if (done) continue;
    if (done.error().retriable()) return done;
    refusals.push_back(fmt::format("the settings of the group '{}' are refused: {}", group, done.error().message));
  }
  if (refusals.empty()) return {};
  return fail(errc::invalid_config, join_some(refusals, "; "));
}

result<void> restore_quotas(const surroundings& with, const catalog& from) {
  // One refused value would take the entity's others with it, so each kind has a request of its own.
  std::map<std::string, std::map<client::quota_entity, client::quota_changes>> by_kind;
  for (const auto& [entity, values] : from.quotas) {
    for (const auto& [kind, value] : values) by_kind[kind][entity][kind] = value;
  }
  for (auto& [kind, changes] : by_kind) {
    MOLDAU_TRY_ASSIGN(const auto outcomes, with.time.wait(with.admin.alter_client_quotas(std::move(changes))));
    for (const auto& [entity, outcome] : outcomes) {
      if (outcome) continue;
      const std::string line =
          fmt::format("the quota {} of {} isn't restored: {}", kind, describe_entity(entity), outcome.error().message);
      if (outcome.error().code != errc::invalid_request) return fail(outcome.error().code, line);
      with.note(line);
    }
  }
  return {};
}

}  // namespace moldau::backup
