#include "admin/backup/rights_probe.hpp"

#include <utility>

#include "client/cluster/cluster.hpp"
#include "client/cluster/leader_calls.hpp"
#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/heartbeat_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"

namespace moldau::backup {
namespace {

rt::task<result<probed_rights>> probe_once(client::cluster& of, const std::vector<std::string>& topics,
                                           const std::vector<std::string>& groups) {
  MOLDAU_CO_TRY_ASSIGN(const auto link, co_await of.any_broker());
  wire::protocol::metadata_request request{.allow_auto_topic_creation = false,
                                           .include_topic_authorized_operations = true};
  for (const std::string& name : topics) request.topics->push_back({.name = name});
  MOLDAU_CO_TRY_ASSIGN(const auto metadata, co_await link->call<wire::protocol::metadata_response>(request));
  if (metadata->error_code != errc::none) co_return fail(metadata->error_code);
  probed_rights out;
  // A topic that may not be described has only the sign bit.
  for (const auto& one : metadata->topics)
    out.topics[std::string(one.name.value_or(""))] = static_cast<std::uint32_t>(one.topic_authorized_operations);
  for (const std::string& name : groups) {
    // Every broker checks the right Read first, and then refuses a heartbeat of a member that doesn't exist.
    const wire::protocol::heartbeat_request heartbeat{
        .group_id = name, .generation_id = -1, .member_id = "moldau-restore"};
    MOLDAU_CO_TRY_ASSIGN(const auto response, co_await link->call<wire::protocol::heartbeat_response>(heartbeat));
    if (response->error_code == errc::group_authorization_failed) out.unreadable_groups.insert(name);
  }
  co_return out;
}

}  // namespace

bool probed_rights::allows(const std::string& topic, client::acl_operation operation) const {
  const auto found = topics.find(topic);
  return found != topics.end() && ((found->second >> std::to_underlying(operation)) & 1U) != 0;
}

rt::task<result<probed_rights>> probe_rights(client::cluster& of, std::vector<std::string> topics,
                                             std::vector<std::string> groups) {
  client::retry_timer timer(of, of.options().api_timeout_ms);
  while (true) {
    auto out = co_await probe_once(of, topics, groups);
    if (out || !client::may_retry(out.error().code)) co_return out;
    if (!co_await timer.wait()) co_return out;
  }
}

}  // namespace moldau::backup
