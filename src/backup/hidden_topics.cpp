#include "backup/hidden_topics.hpp"

#include <fmt/format.h>

#include <utility>

#include "config/mirror_marker.hpp"

namespace moldau::backup {

std::set<std::string> topics_in_log_dirs(
    const client::outcomes<broker_id, std::vector<client::described_log_dir>>& described) {
  std::set<std::string> out;
  for (const auto& [broker, directories] : described) {
    if (!directories) continue;
    for (const client::described_log_dir& directory : *directories) {
      for (const client::log_dir_replica& replica : directory.replicas) out.insert(replica.partition.topic);
    }
  }
  for (const char* const name :
       {"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata"}) {
    out.erase(name);
  }
  out.erase(std::string(config::mirror_state_topic));
  return out;
}

std::vector<std::string> name_refused_topics(const client::outcomes<std::string, client::described_topic>& described) {
  std::vector<std::string> out;
  for (const auto& [name, topic] : described) {
    if (!topic && topic.error().code == errc::topic_authorization_failed) out.push_back(fmt::format("'{}'", name));
  }
  return out;
}

result<std::vector<std::string>> find_hidden_topics(const surroundings& with, const topic_choice& chosen) {
  std::vector<std::string> unlisted;
  // This fails without an authorizer, and without the right that the log directories need too.
  const auto acls = with.time.wait(with.admin.describe_acls().within(log_dirs_timeout));
  if (!acls && acls.error().code == errc::cluster_authorization_failed) return std::unexpected(acls.error());
  if (!acls) return unlisted;
  const auto directories = with.time.wait(with.admin.describe_log_dirs().within(log_dirs_timeout));
  if (!directories) return unlisted;
  std::set<std::string> stored = topics_in_log_dirs(*directories);
  MOLDAU_TRY_ASSIGN(const auto listed, with.time.wait(with.admin.list_topics()));
  for (const client::listed_topic& one : listed) stored.erase(one.name);
  for (const std::string& name : stored) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    if (is_chosen) unlisted.push_back(name);
  }
  if (unlisted.empty()) return unlisted;
  // Some may have been deleted.
  MOLDAU_TRY_ASSIGN(const auto described, with.time.wait(with.admin.describe_topics(std::move(unlisted))));
  return name_refused_topics(described);
}

}  // namespace moldau::backup
