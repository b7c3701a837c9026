#include "backup/hidden_topics.hpp"

#include <fmt/format.h>

#include "config/mirror_marker.hpp"

namespace moldau::backup {

void hidden_topic_search::note_gap(const error& why) {
  gap_ = why.code == errc::cluster_authorization_failed
             ? "which only Describe on the cluster reveals"
             : fmt::format("which couldn't be searched for ({})", why.message);
}

bool hidden_topic_search::take_acls(const result<std::vector<client::acl_binding>>& acls) {
  if (acls) return true;
  if (acls.error().code != errc::security_disabled && acls.error().code != errc::unsupported_version)
    note_gap(acls.error());
  return false;
}

void hidden_topic_search::take_log_dirs(
    const result<client::outcomes<broker_id, std::vector<client::described_log_dir>>>& described) {
  if (!described) return note_gap(described.error());
  for (const auto& [broker, directories] : *described) {
    if (!directories) {
      note_gap(directories.error());
      continue;
    }
    for (const client::described_log_dir& directory : *directories) {
      for (const client::log_dir_replica& replica : directory.replicas) stored_.insert(replica.partition.topic);
    }
  }
  for (const char* const name :
       {"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata"}) {
    stored_.erase(name);
  }
  stored_.erase(std::string(config::mirror_state_topic));
}

result<std::vector<std::string>> hidden_topic_search::take_listing(
    const std::vector<client::listed_topic>& listed, const std::function<result<bool>(const std::string&)>& is_chosen) {
  for (const client::listed_topic& one : listed) stored_.erase(one.name);
  std::vector<std::string> out;
  for (const std::string& name : stored_) {
    MOLDAU_TRY_ASSIGN(const bool is_wanted, is_chosen(name));
    if (is_wanted) out.push_back(name);
  }
  return out;
}

void hidden_topic_search::take_descriptions(const client::outcomes<std::string, client::described_topic>& described) {
  for (const auto& [name, topic] : described) {
    if (!topic && topic.error().code == errc::topic_authorization_failed) hidden_.push_back(fmt::format("'{}'", name));
  }
}

}  // namespace moldau::backup
