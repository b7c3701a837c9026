#include "admin/backup/restore_rights.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

namespace moldau::backup {
namespace {

using client::acl_operation;

result<void> add_cluster_rights(const surroundings& with, const catalog& backup, std::vector<std::string>& missing) {
  MOLDAU_TRY_ASSIGN(const auto cluster, with.time.wait(with.admin.describe_cluster({.authorized_operations = true})));
  const auto lacks = [&](acl_operation one) { return std::ranges::count(cluster.authorized_operations, one) == 0; };
  if (lacks(acl_operation::alter)) missing.emplace_back("Alter on the cluster");
  if ((!backup.quotas.empty() || !backup.topic_rules.empty()) && lacks(acl_operation::alter_configs))
    missing.emplace_back("AlterConfigs on the cluster");
  return {};
}

void add_topic_rights(const catalog& backup, const probed_rights& rights, std::vector<std::string>& missing) {
  std::set<std::string> consumed;
  for (const auto& [name, group] : backup.groups) consumed.insert(group.topics.begin(), group.topics.end());
  for (const auto& [name, topic] : backup.topics) {
    const bool is_trimmed =
        std::ranges::any_of(topic.partitions, [](const auto& one) { return one.start > offset(0); });
    std::vector<std::string> lacking;
    if (!rights.allows(name, acl_operation::write)) lacking.emplace_back("Write");
    if (!rights.allows(name, acl_operation::alter_configs)) lacking.emplace_back("AlterConfigs");
    if (consumed.contains(name) && !rights.allows(name, acl_operation::read)) lacking.emplace_back("Read");
    if (is_trimmed && !rights.allows(name, acl_operation::remove)) lacking.emplace_back("Delete");
    if (!lacking.empty()) missing.push_back(fmt::format("{} on the topic '{}'", join_some(lacking, "/"), name));
  }
}

result<void> add_group_setting_rights(const surroundings& with, const catalog& backup,
                                      std::vector<std::string>& missing) {
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  for (const auto& [group, settings] : backup.group_settings) {
    for (const auto& [name, value] : settings)
      changes[{client::resource_type::group, group}].push_back({.name = name, .value = value});
  }
  if (changes.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto outcomes, with.time.wait(with.admin.alter_configs(std::move(changes), true)));
  for (const auto& [resource, outcome] : outcomes) {
    if (!outcome && outcome.error().code == errc::group_authorization_failed)
      missing.push_back(fmt::format("AlterConfigs on the group '{}'", resource.name));
  }
  return {};
}

}  // namespace

result<void> check_brokers_take_restores(const surroundings& with) {
  constexpr std::chrono::seconds broker_timeout(10);
  MOLDAU_TRY_ASSIGN(const auto cluster, with.time.wait(with.admin.describe_cluster()));
  for (const client::cluster_node& node : cluster.nodes) {
    const client::config_resource broker{client::resource_type::broker, std::to_string(node.id.value())};
    const auto described = with.wait_for_all(with.admin.describe_configs({broker}).within(broker_timeout));
    // That broker may have just died.
    if (!described) continue;
    // Kafka lists such properties too if its file has them, but hides their values.
    const auto is_moldaus = [](const client::config_entry& one) {
      return one.name.starts_with("moldau.") && one.value.has_value();
    };
    if (std::ranges::any_of(*described->at(broker), is_moldaus)) continue;
    return fail(
        errc::unsupported_version,
        fmt::format("nothing was changed, because the broker {} isn't moldau, and only moldau takes records "
                    "with their offsets. Restore into moldau, and copy the topics from there with 'moldau mirror'",
                    broker.name));
  }
  return {};
}

result<std::vector<std::string>> find_missing_rights(const surroundings& with, const catalog& backup) {
  std::vector<std::string> topics;
  std::vector<std::string> groups;
  for (const auto& [name, topic] : backup.topics) topics.push_back(name);
  for (const auto& [name, group] : backup.groups) groups.push_back(name);
  probed_rights rights;
  MOLDAU_TRY(with.run_each(1, [&](worker& by, std::size_t) -> result<void> {
    MOLDAU_TRY_ASSIGN(rights, by.cluster.probe_rights(topics, groups));
    return {};
  }));
  std::vector<std::string> out;
  MOLDAU_TRY(add_cluster_rights(with, backup, out));
  add_topic_rights(backup, rights, out);
  for (const std::string& name : rights.unreadable_groups) out.push_back(fmt::format("Read on the group '{}'", name));
  MOLDAU_TRY(add_group_setting_rights(with, backup, out));
  return out;
}

result<bool> may_grant_rights(const surroundings& with, const catalog& backup) {
  const auto present = with.time.wait(with.admin.describe_acls());
  if (!present && !present.error().retriable()) return false;
  MOLDAU_TRY(present);
  const auto is_grant = [](const client::acl_binding& one) { return one.permission == client::acl_permission::allow; };
  std::set<std::string> administrators;
  for (const client::acl_binding& one : *present) {
    const bool includes_alter = one.operation == acl_operation::alter || one.operation == acl_operation::all;
    if (is_grant(one) && one.resource == client::acl_resource::cluster && includes_alter)
      administrators.insert(one.principal);
  }
  return std::ranges::any_of(backup.acls, [&](const client::acl_binding& one) {
    return is_grant(one) && administrators.contains(one.principal) && std::ranges::count(*present, one) == 0;
  });
}

}  // namespace moldau::backup
