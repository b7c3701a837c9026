#include "admin/manifest/cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/manifest/batches.hpp"
#include "admin/operations/connect_cluster.hpp"

namespace moldau::manifest {
namespace {

std::unexpected<error> unreadable(std::string_view subject, const error& why) {
  return fail(why.code, fmt::format("{} can't be read: {}", subject, why.message));
}

void add_topic_settings(std::vector<client::config_entry> entries, topic& into) {
  copy::topic_facts facts;
  facts.add_settings(entries);
  into.is_mirrored = facts.marker || facts.failure;
  for (const auto& [name, setting] : facts.settings) {
    if (setting.is_own) into.config[name] = setting.value;
  }
  into.entries = std::move(entries);
}

result<void> read_cluster_topics(const endpoints& at, const selection& chosen, resources& into) {
  MOLDAU_TRY_ASSIGN(const auto listed, at.time.wait(at.admin.list_topics()));
  std::vector<client::config_resource> names;
  for (const client::listed_topic& one : listed) {
    if (one.is_internal || is_internal_topic(one.name) || !chosen.includes(kind::topic, one.name)) continue;
    into.topics[one.name] = {.partitions = static_cast<std::int32_t>(one.partitions),
                             .replicas = static_cast<std::int16_t>(one.replication_factor),
                             .id = one.id};
    names.push_back({.name = one.name});
  }
  // A moving partition lists its old and its new replicas. The caller may lack the right to see moves.
  if (std::ranges::any_of(into.topics, [](const auto& one) { return one.second.replicas > 1; })) {
    const auto moves =
        at.time.wait(at.admin.list_reassignments()).value_or(std::map<topic_partition, client::reassignment>());
    for (const auto& [partition, move] : moves) {
      if (into.topics.contains(partition.topic))
        into.topics.at(partition.topic).replicas =
            static_cast<std::int16_t>(move.replicas.size() - move.removing.size());
    }
  }
  for (auto& batch : split_into_batches(names)) {
    MOLDAU_TRY_ASSIGN(auto described, at.time.wait(at.admin.describe_configs(std::move(batch))));
    for (auto& [resource, entries] : described) {
      if (entries) {
        add_topic_settings(std::move(*entries), into.topics.at(resource.name));
      } else if (entries.error().code == errc::unknown_topic_or_partition) {
        into.topics.erase(resource.name);
      } else {
        return unreadable("the settings of topic " + resource.name, entries.error());
      }
    }
  }
  return {};
}

result<void> read_cluster_users(const endpoints& at, const selection& chosen, resources& into) {
  const auto users = at.time.wait(at.admin.describe_users());
  if (!users) return unreadable("the users", users.error());
  for (const auto& [name, credentials] : *users) {
    if (!credentials) return unreadable("user " + name, credentials.error());
    for (const auto& [mechanism, iterations] : *credentials) into.users[name].credentials[mechanism] = iterations;
  }

  const auto acls = at.time.wait(at.admin.describe_acls());
  into.has_authorizer = acls.has_value();
  if (!acls && acls.error().code != errc::security_disabled) return unreadable("the ACLs", acls.error());
  constexpr std::string_view user_type = "User:";
  for (const client::acl_binding& acl : acls.value_or(std::vector<client::acl_binding>())) {
    into.acls.insert(acl);
    if (acl.principal.starts_with(user_type) && acl.principal != user_type) {
      into.users[acl.principal.substr(user_type.size())].acls.insert(acl);
    } else {
      into.warnings.push_back("an ACL is left out, because it isn't for a user: " + copy::describe_acl(acl));
    }
  }

  const auto quotas = at.time.wait(at.admin.describe_client_quotas());
  if (!quotas) return unreadable("the quotas", quotas.error());
  for (const auto& [entity, values] : *quotas) {
    const bool is_user = entity.size() == 1 && entity.contains("user") && entity.at("user");
    for (const auto& [quota, value] : values) {
      if (is_user && std::ranges::count(quota_fields, quota, &field_name::second) > 0) {
        into.users[*entity.at("user")].quotas[quota] = value;
      } else {
        into.warnings.push_back(fmt::format("the quota {} of {} is left out, because Strimzi's files can't hold it",
                                            quota, copy::describe_entity(entity)));
      }
    }
  }
  std::erase_if(into.users, [&](const auto& one) { return !chosen.includes(kind::user, one.first); });
  return {};
}

bool is_between_workers(const operations::json& described) {
  return described.at("state") == "UNASSIGNED" || described.at("state") == "RESTARTING";
}

result<void> read_cluster_connectors(const endpoints& at, const selection& chosen, resources& into) {
  operations::connect_cluster workers(0, {"the worker"}, at.worker, at.timeout_ms);
  const auto listed = workers.take_sample();
  if (!listed)
    return fail(errc::unknown_server_error, "the connectors can't be read (see --worker): " + listed.error().message);
  constexpr std::int64_t poll_ms = 100;
  std::int64_t waited_ms = 0;
  for (const operations::connector_sample& one : *listed) {
    if (!chosen.includes(kind::connector, one.name)) {
      if (one.group.empty()) continue;
      for (const std::string& input : one.topics) into.other_sinks.try_emplace(input, one.name);
      continue;
    }
    auto described = workers.describe(one.name);
    for (; described && is_between_workers(*described) && waited_ms < at.timeout_ms; waited_ms += poll_ms) {
      at.time.sleep_ms(poll_ms);
      described = workers.describe(one.name);
    }
    if (!described && described.error().code == errc::not_found) continue;
    if (!described) return unreadable("connector " + one.name, described.error());
    if (one.type == "source") into.active_topics[one.name] = one.topics;
    connector& out = into.connectors[one.name];
    out.config = described->at("config").get<copy::setting_values>();
    out.config.erase("name");
    out.is_state_known = !is_between_workers(*described);
    if (!out.is_state_known)
      into.warnings.push_back(fmt::format("the state of connector {} is left out, because it has no worker", one.name));
    const std::string state = operations::text_member(*described, "state");
    if (state == "PAUSED") out.state = connector_state::paused;
    if (state == "STOPPED") out.state = connector_state::stopped;
    out.has_failed = state == "FAILED" || one.failed_tasks > 0;
  }
  return {};
}

}  // namespace

void compare_masked_settings(const endpoints& at, const resources& files, const secret_lookup& find_secret,
                             resources& cluster) {
  operations::connect_cluster workers(0, {"the worker"}, at.worker, at.timeout_ms);
  for (auto& [name, now] : cluster.connectors) {
    if (!files.connectors.contains(name)) continue;
    operations::connector_config masked;
    for (const auto& [setting, written] : files.connectors.at(name).config) {
      const auto shown = now.config.find(setting);
      if (shown == now.config.end() || shown->second == written || !hides_written_text(written, shown->second))
        continue;
      if (const auto value = resolve_secrets(written, find_secret)) masked[setting] = *value;
    }
    // The planner warns of a setting that a worker couldn't compare.
    if (!masked.empty()) now.compared = workers.compare(name, masked).value_or(now.compared);
  }
}

result<resources> read_cluster(const endpoints& at, const selection& chosen) {
  resources out;
  if (chosen.has_kind(kind::topic)) MOLDAU_TRY(read_cluster_topics(at, chosen, out));
  if (chosen.has_kind(kind::user)) MOLDAU_TRY(read_cluster_users(at, chosen, out));
  if (chosen.has_kind(kind::connector)) MOLDAU_TRY(read_cluster_connectors(at, chosen, out));
  return out;
}

}  // namespace moldau::manifest
