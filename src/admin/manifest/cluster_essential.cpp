#include "admin/manifest/cluster.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/operations/service_topics.hpp"
#include "admin/operations/setting_effects.hpp"
#include "core/config/text.hpp"

namespace moldau::manifest {
namespace {

/// Connect's topics may be empty or unreadable, but they usually come as three with one prefix.
bool is_named_like_connects(const std::string& name, const resources& cluster) {
  const std::string prefix = name.substr(0, name.find_last_of("-_.") + 1);
  bool is_among = false;
  for (const char* role : {"config", "offset", "status"}) {
    const auto found = cluster.topics.lower_bound(prefix + role);
    if (found == cluster.topics.end() || !found->first.starts_with(prefix + role)) return false;
    is_among = is_among || found->first == name;
  }
  return is_among;
}

result<bool> has_service_records(const endpoints& at, const client::client_options& reader, const std::string& name) {
  MOLDAU_TRY_ASSIGN(auto described, at.time.wait(at.admin.describe_topics({name})));
  const auto found = described.find(name);
  if (found == described.end()) return fail(errc::unknown_topic_or_partition, "the broker didn't describe it");
  if (!found->second) return std::unexpected(found->second.error());
  MOLDAU_TRY_ASSIGN(const auto records, operations::inspect_topic(at.admin, {.client = reader}, *found->second));
  return records != operations::service_record::none;
}

/// Empty for an ordinary topic.
std::string find_reason_to_keep(const endpoints& at, const client::client_options& reader, const std::string& name,
                                const resources& cluster) {
  const topic& one = cluster.topics.at(name);
  if (one.is_mirrored) return "it is a mirror";
  if (name.ends_with("-changelog") || name.ends_with("-repartition") ||
      name.ends_with("-subscription-registration-topic") || name.ends_with("-subscription-response-topic") ||
      name.contains("-KTABLE-FK-JOIN-"))
    return "it is named like a Streams application's own topic";
  constexpr const char* of_service = "a service such as Connect or the registry keeps its state there";
  if (name.starts_with("__") || name == copy::registry_topic || name == "moldau-redrive-progress") return of_service;
  if (!operations::may_be_compacted(one.entries)) return {};
  if (is_named_like_connects(name, cluster)) return of_service;
  const auto has_state = has_service_records(at, reader, name);
  if (has_state) return *has_state ? of_service : "";
  const error& why = has_state.error();
  return "it can't be read, and may hold the state of Connect or a registry: " +
         (why.message.empty() ? std::string(moldau::name(why.code)) : why.message);
}

/// Whether the files keep the view's connector, or this run prunes it.
bool is_managed_view(const std::string& view, const resources& files, const selection& prune,
                     const resources& cluster) {
  const auto runs_view = [&](const auto& one) {
    return one.second.config.contains("view.name") && one.second.config.at("view.name") == view;
  };
  return std::ranges::any_of(files.connectors, runs_view) ||
         std::ranges::any_of(cluster.connectors, [&](const auto& one) {
           return runs_view(one) && prune.includes(kind::connector, one.first);
         });
}

/// A view that was created in SQL is in no file, so only its state topic tells of it.
void keep_view_topics(const endpoints& at, const resources& files, const selection& prune, resources& cluster) {
  constexpr std::string_view prefix = "_moldau-view-";
  constexpr std::string_view suffix = "-state";
  std::map<std::string, std::string> views_by_state_topic;
  std::vector<std::string> state_topics;
  for (const auto& [name, one] : cluster.topics) {
    if (files.topics.contains(name) || !prune.includes(kind::topic, name)) continue;
    const bool is_state =
        name.size() > prefix.size() + suffix.size() && name.starts_with(prefix) && name.ends_with(suffix);
    const std::string view = is_state ? name.substr(prefix.size(), name.size() - prefix.size() - suffix.size()) : name;
    if (is_managed_view(view, files, prune, cluster)) continue;
    if (is_state) {
      cluster.essential[{kind::topic, name}] = "it has the state of the materialized view " + view;
    } else {
      views_by_state_topic[state_topics.emplace_back(std::string(prefix).append(view).append(suffix))] = view;
    }
  }
  if (state_topics.empty()) return;
  const auto described = at.time.wait(at.admin.describe_topics(std::move(state_topics)));
  for (const auto& [state_topic, view] : views_by_state_topic) {
    if (!described) {
      cluster.essential[{kind::topic, view}] = "it may be a materialized view's: " + described.error().message;
    } else if (described->contains(state_topic) && described->at(state_topic)) {
      cluster.essential[{kind::topic, view}] = "it has the result of a materialized view";
    }
  }
}

/// Sees only the groups that the caller may describe.
result<void> find_reading_groups(const endpoints& at, resources& cluster) {
  MOLDAU_TRY_ASSIGN(const auto listed, at.time.wait(at.admin.list_groups()));
  std::vector<std::string> names;
  for (const client::listed_group& one : listed) {
    if (one.state != "Empty") names.push_back(one.id);
  }
  if (names.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto described, at.time.wait(at.admin.describe_groups(std::move(names))));
  for (const auto& [name, group] : described) {
    if (!group) continue;
    for (const client::group_member_info& member : group->members) {
      for (const topic_partition& assigned : member.assignment) cluster.reading_groups[assigned.topic].insert(name);
    }
  }
  return {};
}

/// The nodes log in as one of these. Apache Kafka doesn't show them.
std::string read_super_users(const endpoints& at) {
  const auto cluster = at.time.wait(at.admin.describe_cluster());
  if (!cluster) return {};
  for (const client::cluster_node& node : cluster->nodes) {
    if (node.is_fenced) continue;
    const client::config_resource broker{client::resource_type::broker, std::to_string(node.id.value())};
    const auto described = at.time.wait(at.admin.describe_configs({broker}));
    if (!described || !described->contains(broker) || !described->at(broker)) continue;
    for (const client::config_entry& one : *described->at(broker)) {
      if (one.name == "super.users") return one.value.value_or("");
    }
  }
  return {};
}

}  // namespace

void find_essential(const endpoints& at, const client::client_options& reader, const std::string& login,
                    const resources& files, const selection& prune, resources& cluster) {
  keep_view_topics(at, files, prune, cluster);
  bool may_delete_topics = false;
  for (const auto& [name, one] : cluster.topics) {
    if (files.topics.contains(name) || !prune.includes(kind::topic, name)) continue;
    if (std::string reason = find_reason_to_keep(at, reader, name, cluster); !reason.empty())
      cluster.essential[{kind::topic, name}] = std::move(reason);
    may_delete_topics = may_delete_topics || !cluster.essential.contains({kind::topic, name});
  }
  if (may_delete_topics) {
    if (const auto found = find_reading_groups(at, cluster); !found)
      at.warn("the readers of the topics to prune are unknown: " + found.error().message);
  }
  // A user's former kind of login is removed without pruning too.
  const auto is_declared = [&](const auto& one) { return files.users.contains(one.first); };
  if (!prune.has_kind(kind::user) && std::ranges::all_of(cluster.users, is_declared)) return;
  const auto keep = [&](std::string_view principal, const char* reason) {
    cluster.essential[{kind::user, std::string(principal.substr(principal.find(':') + 1))}] = reason;
  };
  const std::string super_users = read_super_users(at);
  for (const auto one : std::views::split(super_users, ';'))
    keep(config::trimmed(std::string_view(one.begin(), one.end())), "it is in super.users");
  keep(copy::placeholder_principal, "its ACLs keep resources closed");
  keep("User:" + login, "this command logs in with it");
}

}  // namespace moldau::manifest
