#include "admin/manifest/side_effects.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/messages.hpp"
#include "admin/manifest/connector_topics.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::manifest {
namespace {

std::string setting_of(const connector& one, const std::string& name) {
  const auto found = one.config.find(name);
  return found == one.config.end() ? "" : found->second;
}

/// Empty for anything but a sink.
std::string sink_group_of(const std::string& name, const connector& one) {
  const auto uses = list_topic_uses(name, one.config);
  if (std::ranges::count(uses, topic_use::access::read, &topic_use::type) == 0) return {};
  const std::string chosen = setting_of(one, "consumer.override.group.id");
  return chosen.empty() ? "connect-" + name : chosen;
}

bool does_the_same_work(const std::string& name, const connector& one, const std::string& other_name,
                        const connector& other) {
  if (setting_of(one, "connector.class") != setting_of(other, "connector.class")) return false;
  const auto others = list_topic_uses(other_name, other.config);
  return std::ranges::any_of(list_topic_uses(name, one.config), [&](const topic_use& use) {
    return use.type != topic_use::access::mention && !use.setting.starts_with("errors.") &&
           std::ranges::count(others, use.pattern, &topic_use::pattern) > 0;
  });
}

/// The user in a `sasl.jaas.config`, or nothing.
std::string find_jaas_user(std::string_view text) {
  constexpr std::string_view key = "username=";
  const std::size_t at = text.find(key);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + key.size());
  if (text.starts_with('"') || text.starts_with('\'')) text.remove_prefix(1);
  return std::string(text.substr(0, text.find_first_of("\"' ;")));
}

/// Only Kafka's own transforms are known to leave the topic alone.
bool may_change_topic(const connector& one) {
  return std::ranges::any_of(connect::detail::split(setting_of(one, "transforms")), [&](const std::string& alias) {
    const std::string type = setting_of(one, fmt::format("transforms.{}.type", alias));
    return !alias.empty() && (!type.starts_with("org.apache.kafka.connect.transforms.") || type.ends_with("Router"));
  });
}

/// A name that ends in `*` is covered if one of the names that it stands for is.
bool covers_some(const client::acl_binding& acl, const std::string& name) {
  if (!name.ends_with('*')) return copy::covers_any(acl, {name});
  const std::string start = name.substr(0, name.size() - 1);
  return acl.name.starts_with(start) || copy::covers_any(acl, {start});
}

struct side_effect_finder {
  const resources& files;
  const resources& cluster;
  const change_set& changes;
  std::vector<std::string> out = {};

  void check_new_start(const std::string& name, const connector& wanted) {
    const std::string group = sink_group_of(name, wanted);
    const auto warn = [&](const std::string& old_name) {
      const std::string old_group = sink_group_of(old_name, cluster.connectors.at(old_name));
      if (group == old_group && (!group.empty() || name == old_name)) return;
      if (group.empty() != old_group.empty()) return;
      out.push_back(
          group.empty()
              ? fmt::format("connector {} doesn't get the offsets of {}, so it starts over and may repeat all its "
                            "records. To continue instead, keep the old name",
                            name, old_name)
              : fmt::format("connector {} doesn't get the offsets of {}, so it starts over and may repeat all its "
                            "records. To continue instead, set consumer.override.group.id: {}",
                            name, name == old_name ? "its former group" : old_name, old_group));
    };
    if (cluster.connectors.contains(name)) return warn(name);
    for (const std::string& old_name : changes.deleted_connectors) {
      if (does_the_same_work(name, wanted, old_name, cluster.connectors.at(old_name))) warn(old_name);
    }
  }

  /// The groups that a sink reads with now, and none will afterwards.
  [[nodiscard]] std::set<std::string> find_abandoned_groups() const {
    std::set<std::string> groups;
    for (const auto& [name, now] : cluster.connectors) groups.insert(sink_group_of(name, now));
    for (const auto& [name, now] : cluster.connectors) {
      if (!files.connectors.contains(name) && std::ranges::count(changes.deleted_connectors, name) == 0)
        groups.erase(sink_group_of(name, now));
    }
    for (const auto& [name, wanted] : files.connectors) groups.erase(sink_group_of(name, wanted));
    groups.erase("");
    return groups;
  }

  void check_readers(const std::string& topic) {
    const auto found = cluster.reading_groups.find(topic);
    if (found == cluster.reading_groups.end()) return;
    std::set<std::string> groups = found->second;
    // These end with the topic, or change with the files.
    for (const auto& [name, now] : cluster.connectors) {
      if (changes.connectors.contains(name) || std::ranges::count(changes.deleted_connectors, name) > 0)
        groups.erase(sink_group_of(name, now));
    }
    if (groups.empty()) return;
    out.push_back(fmt::format("topic {} is to be deleted, but members of these groups still read it: {}", topic,
                              copy::join_some(std::vector<std::string>(groups.begin(), groups.end()))));
  }

  /// As the ACLs will be after the changes.
  [[nodiscard]] bool is_allowed(const std::string& principal, client::acl_resource type, const std::string& name,
                                client::acl_operation operation) const {
    const auto allows = [&](const client::acl_binding& acl) {
      return (acl.principal == principal || acl.principal == "User:*") && acl.resource == type && !copy::denies(acl) &&
             (acl.operation == operation || acl.operation == client::acl_operation::all) && covers_some(acl, name) &&
             !changes.acls.revoked.contains(acl);
    };
    return std::ranges::any_of(cluster.acls, allows) || std::ranges::any_of(changes.acls.created, allows);
  }

  /// A worker doesn't tell its login, but it needs the groups of all sinks. A super user has no such ACL.
  [[nodiscard]] std::set<std::string> find_worker_principals() const {
    std::set<std::string> principals;
    for (const client::acl_binding& acl : cluster.acls) {
      if (acl.resource == client::acl_resource::group && acl.pattern == client::acl_pattern::prefixed &&
          acl.name.starts_with("connect") && copy::covers_any(acl, {"connect-"}) &&
          is_allowed(acl.principal, acl.resource, acl.name, client::acl_operation::read))
        principals.insert(acl.principal);
    }
    return principals;
  }

  void check_right(const std::string& name, const connector& wanted, const std::string& setting,
                   client::acl_resource type, const std::string& target, bool reads) {
    const std::string prefix = reads ? "consumer.override." : "producer.override.";
    const std::string login = find_jaas_user(setting_of(wanted, prefix + "sasl.jaas.config"));
    const bool has_own_login = std::ranges::any_of(wanted.config, [&](const auto& one) {
      return one.first.starts_with(prefix + "sasl.") || one.first.starts_with(prefix + "ssl.");
    });
    // The rights of a login without any ACL come from elsewhere.
    const auto is_own = [&](const client::acl_binding& acl) { return acl.principal == "User:" + login; };
    if (has_own_login && std::ranges::none_of(cluster.acls, is_own) &&
        std::ranges::none_of(changes.acls.created, is_own))
      return;
    if (wanted.config.contains(prefix + "bootstrap.servers")) return;
    const auto principals = has_own_login ? std::set<std::string>{"User:" + login} : find_worker_principals();
    const auto has_right = [&](const std::string& principal) {
      return is_allowed(principal, type, target, reads ? client::acl_operation::read : client::acl_operation::write);
    };
    if (principals.empty() || std::ranges::any_of(principals, has_right)) return;
    out.push_back(fmt::format(
        "{}: connector {} is likely to fail, because no ACL lets {} {} the {} {}. {}", wanted.at.of(setting), name,
        *principals.begin(), reads ? "read" : "write", type == client::acl_resource::group ? "group" : "topic", target,
        has_own_login ? "Add one to that user"
                      : fmt::format("Give it the team's login with {}sasl.jaas.config, or add that ACL", prefix)));
  }

  /// As it will be after the changes.
  [[nodiscard]] bool has_password(const std::string& login) const {
    if (files.users.contains(login) && !files.users.at(login).credentials.empty()) return true;
    const auto now = cluster.users.find(login);
    return now != cluster.users.end() &&
           std::cmp_greater(now->second.credentials.size(),
                            std::ranges::count(changes.deleted_passwords, login, &client::user_change::user));
  }

  /// Returns false after a warning.
  bool check_users(const std::string& name, const connector& wanted) {
    // Otherwise the cluster's users may not have been read.
    if (files.users.empty() && cluster.users.empty() && cluster.acls.empty()) return true;
    const std::size_t before = out.size();
    for (const std::string& login : list_scram_users(wanted)) {
      if (has_password(login)) continue;
      out.push_back(fmt::format(
          "{}: connector {} is likely to fail, because it logs in as {}, and the cluster will have no such user with a "
          "password. Declare that user, or change the login",
          wanted.at.of(), name, login));
    }
    return out.size() == before;
  }

  void check_rights(const std::string& name, const connector& wanted) {
    if (!check_users(name, wanted) || !cluster.has_authorizer) return;
    const std::string group = sink_group_of(name, wanted);
    for (const topic_use& use : list_topic_uses(name, wanted.config)) {
      // A view reads and writes with clients of its own.
      if (use.setting == "view.name") return;
      if (use.type == topic_use::access::mention || use.is_regex()) continue;
      const std::size_t wildcard = use.pattern.find('*');
      if (wildcard == 0 || (wildcard != std::string::npos && wildcard + 1 != use.pattern.size())) continue;
      // A router changes the name, and other settings may belong to a client that the connector makes itself.
      const bool reads = use.type == topic_use::access::read;
      const bool is_output = group.empty() && !setting_of(wanted, "connector.class").contains("Mirror") &&
                             (use.setting.starts_with("topic") || use.setting.starts_with("kafka.topic"));
      const bool is_final = use.setting.starts_with("errors.") || (is_output && !may_change_topic(wanted));
      if (reads || is_final) check_right(name, wanted, use.setting, client::acl_resource::topic, use.pattern, reads);
    }
    if (!group.empty() && !group.contains("${"))
      check_right(name, wanted, "", client::acl_resource::group, group, true);
  }
};

}  // namespace

std::set<std::string> list_scram_users(const connector& one) {
  std::set<std::string> out;
  for (const std::string prefix : {"consumer.override.", "producer.override.", "admin.override."}) {
    const std::string text = setting_of(one, prefix + "sasl.jaas.config");
    if (!text.contains("ScramLoginModule") || text.contains("tokenauth")) continue;
    const std::string login = find_jaas_user(text);
    if (!login.empty() && !login.contains("${") && !one.config.contains(prefix + "bootstrap.servers"))
      out.insert(login);
  }
  return out;
}

std::vector<std::string> describe_side_effects(const resources& files, const resources& cluster,
                                               const change_set& changes) {
  side_effect_finder finder{files, cluster, changes};
  for (const auto& [name, wanted] : files.connectors) {
    if (changes.connectors.contains(name)) finder.check_new_start(name, wanted);
    finder.check_rights(name, wanted);
  }
  for (const std::string& group : finder.find_abandoned_groups()) {
    finder.out.push_back(
        fmt::format("the group {0} keeps its offsets without a connector, so its lag may raise alerts. "
                    "If it is no longer needed, run afterwards: moldau group delete {0}",
                    group));
  }
  for (const auto& [name, id] : changes.deleted_topics) finder.check_readers(name);
  return std::move(finder.out);
}

}  // namespace moldau::manifest
