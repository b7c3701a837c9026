#include <algorithm>

#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/share/new_group.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::share_group_heartbeat_request;
using wire::protocol::share_group_heartbeat_response;

rt::task<void> run_share_work_in_background(shard& at, coord::share_work work) {
  // After an error, a later heartbeat begins it again.
  static_cast<void>(co_await run_share_work(at, std::move(work)));
}

rt::task<result<coord::consumer_heartbeat_result>> send_share_heartbeat(shard& at, request& what,
                                                                        const share_group_heartbeat_request& message) {
  if (const std::string_view why = coord::why_share_groups_are_off(at.image(), at.config()); !why.empty()) {
    co_return at.refuse_group_protocol(why);
  }
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    co_return std::unexpected(authorization_error(what, privileges::read_group));
  }
  const auto may_describe = [&](std::string_view topic) {
    return authorize(at, what, privileges::describe_topic, topic);
  };
  if (message.subscribed_topic_names && !std::ranges::all_of(*message.subscribed_topic_names, may_describe)) {
    co_return std::unexpected(authorization_error(what, privileges::describe_topic));
  }
  if (message.member_epoch == 0) {
    MOLDAU_CO_TRY(co_await store_new_group_settings(at, message.group_id));
  }
  const coord::caller from{what.api_version, what.client_id, what.peer->host};
  MOLDAU_CO_TRY_ASSIGN(auto done, co_await ask_group<coord::share_heartbeat_result>(
                                      at, message.group_id, [&](auto& coordinator, coord::instant now, auto reply) {
                                        coordinator.share_heartbeat(message, from, now, std::move(reply));
                                      }));
  if (done.response.error == errc::none) {
    at.shares().note_heartbeat(*what.peer, {std::string(message.group_id), std::string(message.member_id)},
                               message.member_epoch >= 0);
  }
  if (done.work) at.shares().spawn(run_share_work_in_background(at, *std::move(done.work)));
  co_return std::move(done.response);
}

rt::task<share_group_heartbeat_response> answer_share_group_heartbeat(shard& at, request& what,
                                                                      const share_group_heartbeat_request& message) {
  co_return heartbeat_response<share_group_heartbeat_response>(what, co_await send_share_heartbeat(at, what, message));
}

}  // namespace

rt::task<answer> share_group_heartbeat(shard& at, request& what) {
  return serve<share_group_heartbeat_request>(at, what, answer_share_group_heartbeat);
}

}  // namespace moldau::broker
