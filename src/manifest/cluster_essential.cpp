#include "manifest/cluster.hpp"

#include <algorithm>
#include <ranges>

#include "config/text.hpp"
#include "copy/acl_matching.hpp"
#include "operations/service_topics.hpp"
#include "operations/setting_effects.hpp"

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

bool has_service_records(const endpoints& at, const client::client_options& reader, const std::string& name,
                         const topic& one) {
  const auto described = at.time.wait(at.admin.describe_topics({name}));
  return described && described->contains(name) && described->at(name) &&
         operations::describe_service_topic(at.admin, {.client = reader}, *described->at(name), one.entries);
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
  for (const auto& [name, one] : cluster.topics) {
    if (files.topics.contains(name) || !prune.includes(kind::topic, name)) continue;
    const resource_id id{kind::topic, name};
    if (one.is_mirrored) {
      cluster.essential[id] = "it is a mirror";
    } else if (name.ends_with("-changelog") || name.ends_with("-repartition") ||
               name.ends_with("-subscription-registration-topic") || name.ends_with("-subscription-response-topic") ||
               name.contains("-KTABLE-FK-JOIN-")) {
      cluster.essential[id] = "it is named like a Streams application's own topic";
    } else if (name.starts_with("__") || name == copy::registry_topic || name == "moldau-redrive-progress" ||
               (operations::may_be_compacted(one.entries) &&
                (is_named_like_connects(name, cluster) || has_service_records(at, reader, name, one)))) {
      cluster.essential[id] = "a service such as Connect or the registry keeps its state there";
    }
  }
  if (!prune.has_kind(kind::user)) return;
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
