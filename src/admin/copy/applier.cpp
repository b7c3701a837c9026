#include "admin/copy/applier.hpp"

#include <fmt/format.h>

#include <utility>

#include "client/cluster/cluster.hpp"

namespace moldau::copy {

rt::task<result<void>> apply_settings(const session& at, client::config_resource of,
                                      std::vector<client::config_change> changes, bool validate_only) {
  if (changes.empty()) co_return result<void>();
  std::map<client::config_resource, std::vector<client::config_change>> request;
  request[std::move(of)] = std::move(changes);
  MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().alter_configs(std::move(request), validate_only)));
  co_return result<void>();
}

rt::task<result<std::map<std::string, error>>> apply_accepted_settings(const session& at, client::config_resource of,
                                                                       std::vector<client::config_change> changes) {
  std::map<std::string, error> refused;
  // Some settings are valid only together, and a refused one must not keep the others out.
  const auto all = co_await apply_settings(at, of, changes);
  if (all) co_return refused;
  for (const client::config_change& change : changes) {
    std::vector<client::config_change> alone{change};
    const auto done = co_await apply_settings(at, of, std::move(alone));
    if (done) continue;
    if (done.error().retriable() || client::may_retry(done.error().code)) co_return std::unexpected(done.error());
    refused.emplace(change.name, done.error());
  }
  co_return refused;
}

rt::task<result<void>> write_origin(const session& at, std::string topic, std::string origin, note_sink note) {
  const client::config_resource resource{.name = std::move(topic)};
  std::vector<client::config_change> change{{.name = std::string(config::origin_property), .value = std::move(origin)}};
  auto done = co_await apply_settings(at, resource, std::move(change));
  if (done || done.error().code != errc::invalid_config) co_return done;
  note(
      "the destination runs an older moldau, which can't record where a topic comes from. So sinks take the copies for "
      "new topics and write them again, and producer and schema ids may repeat. Upgrade it, and then run this "
      "command again before sinks and producers start");
  co_return result<void>();
}

rt::task<result<void>> apply_offsets(const session& at, std::string group, offset_changes changes) {
  if (!changes.deletions.empty() && changes.is_share_group) {
    std::vector<std::string> topics;
    for (const topic_partition& one : changes.deletions) {
      if (topics.empty() || topics.back() != one.topic) topics.push_back(one.topic);
    }
    MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().delete_share_group_offsets(group, std::move(topics))));
  } else if (!changes.deletions.empty()) {
    MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().delete_group_offsets(group, changes.deletions)));
  }
  if (changes.commits.empty()) co_return result<void>();
  std::map<topic_partition, offset> starts;
  for (const auto& [partition, position] : changes.commits) starts[partition] = position.offset;
  auto call = changes.is_share_group ? at.admin().alter_share_group_offsets(group, starts)
                                     : at.admin().alter_group_offsets(group, changes.commits);
  MOLDAU_CO_TRY(co_await at.wait_for_all(std::move(call)));
  co_return result<void>();
}

rt::task<result<void>> apply_quotas(const session& at, std::map<client::quota_entity, client::quota_values> quotas,
                                    note_sink note) {
  // One refused value would take the entity's others with it, so each kind has a request of its own.
  std::map<std::string, std::map<client::quota_entity, client::quota_changes>> by_kind;
  for (const auto& [entity, values] : quotas) {
    for (const auto& [kind, value] : values) by_kind[kind][entity][kind] = value;
  }
  for (auto& [kind, changes] : by_kind) {
    MOLDAU_CO_TRY_ASSIGN(const auto outcomes, co_await at.wait(at.admin().alter_client_quotas(std::move(changes))));
    for (const auto& [entity, outcome] : outcomes) {
      if (outcome) continue;
      const std::string line =
          fmt::format("the quota {} of {} isn't restored: {}", kind, describe_entity(entity), outcome.error().message);
      if (outcome.error().code != errc::invalid_request) co_return fail(outcome.error().code, line);
      note(line);
    }
  }
  co_return result<void>();
}

}  // namespace moldau::copy
