#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/group_call.hpp"
#include "testing/fake_broker/share_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::share_group_heartbeat_request;
using wire::protocol::share_group_heartbeat_response;

namespace {

constexpr std::int32_t share_heartbeat_interval_ms = 1'000;
constexpr std::chrono::seconds share_session_timeout(45);

errc update_share_member(const share_group_heartbeat_request& asked, call& what, share_group_heartbeat_response& out) {
  if (const errc wrong = coordinates(what, asked.group_id); wrong != errc::none) return wrong;
  const bool joins = asked.member_epoch == 0;
  if (asked.member_id.empty() || (joins && !asked.subscribed_topic_names)) return errc::invalid_request;
  share_group* const group = joins ? make_share_group(what, asked.group_id) : find_share_group(what, asked.group_id);
  if (group == nullptr) return errc::group_id_not_found;
  const std::string id(asked.member_id);
  if (!joins && !group->members.contains(id)) return errc::unknown_member_id;
  if (asked.member_epoch > group->epoch) return errc::fenced_member_epoch;
  if (asked.member_epoch <= 0) ++group->epoch;
  out.member_id = asked.member_id;
  out.member_epoch = asked.member_epoch < 0 ? asked.member_epoch : group->epoch;
  if (asked.member_epoch < 0) {
    group->members.erase(id);
    return errc::none;
  }
  share_member& member = group->members[id];
  member.client_id = what.client_id;
  member.expires_at = what.now() + share_session_timeout;
  if (const auto& names = asked.subscribed_topic_names) member.topics.assign(names->begin(), names->end());
  out.heartbeat_interval_ms = share_heartbeat_interval_ms;
  auto& assigned = out.assignment.emplace().topic_partitions;
  for (const std::string& name : member.topics) {
    const topic* const of = what.in.find(name);
    if (of == nullptr) continue;
    assigned.push_back({.topic_id = of->id});
    for (std::int32_t i = 0; i < std::ssize(of->partitions); ++i) assigned.back().partitions.emplace_back(i);
  }
  return errc::none;
}

}  // namespace

outcome handle_share_group_heartbeat(call& what) {
  return serve<share_group_heartbeat_request, share_group_heartbeat_response>(
      what, [&](const share_group_heartbeat_request& asked, share_group_heartbeat_response& out) {
        out.error_code = what.judge([&] { return update_share_member(asked, what, out); });
        return done;
      });
}

}  // namespace moldau::testing::fake
