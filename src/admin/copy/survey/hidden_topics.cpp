#include "admin/copy/survey/hidden_topics.hpp"

#include <fmt/format.h>

#include "core/config/mirror_marker.hpp"

namespace moldau::copy {

namespace {

constexpr std::chrono::seconds hidden_search_timeout(10);

/// Empty without an authorizer, since no topic is hidden then. `failure` is set if the list may be incomplete.
rt::task<std::set<std::string>> list_stored_topics(const session& at, std::optional<error>& failure) {
  std::set<std::string> out;
  const auto acls = co_await at.wait(at.admin().describe_acls().within(hidden_search_timeout));
  if (!acls) {
    if (acls.error().code != errc::security_disabled && acls.error().code != errc::unsupported_version)
      failure = acls.error();
    co_return out;
  }
  const auto described = co_await at.wait(at.admin().describe_log_dirs().within(hidden_search_timeout));
  if (!described) {
    failure = described.error();
    co_return out;
  }
  for (const auto& [broker, directories] : *described) {
    if (!directories) {
      failure = directories.error();
      continue;
    }
    for (const client::described_log_dir& directory : *directories) {
      for (const client::log_dir_replica& replica : directory.replicas) out.insert(replica.partition.topic);
    }
  }
  for (const char* name : {"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata"})
    out.erase(name);
  out.erase(std::string(config::mirror_state_topic));
  co_return out;
}

}  // namespace

rt::task<result<hidden_topics>> find_hidden_topics(const session& at, const name_filter& chosen) {
  hidden_topics out;
  std::optional<error> failure;
  std::set<std::string> stored = co_await list_stored_topics(at, failure);
  if (failure) {
    out.gap = failure->code == errc::cluster_authorization_failed
                  ? "which only Describe on the cluster reveals"
                  : fmt::format("which couldn't be searched for ({})", failure->message);
  }
  if (stored.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_topics()));
  for (const client::listed_topic& one : listed) stored.erase(one.name);
  std::vector<std::string> unlisted;
  for (const std::string& name : stored) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    if (is_chosen) unlisted.push_back(name);
  }
  if (unlisted.empty()) co_return out;
  // Some may have been deleted instead.
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait(at.admin().describe_topics(std::move(unlisted))));
  for (const auto& [name, topic] : described) {
    if (!topic && topic.error().code == errc::topic_authorization_failed)
      out.names.push_back(fmt::format("'{}'", name));
  }
  co_return out;
}

}  // namespace moldau::copy
