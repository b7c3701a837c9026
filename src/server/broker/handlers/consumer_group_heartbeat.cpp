#include <algorithm>
#include <memory>

#include "core/wire/protocol/consumer_group_heartbeat_request.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::consumer_group_heartbeat_request;
using wire::protocol::consumer_group_heartbeat_response;

result<void> check_consumer_heartbeat(shard& at, request& what, const consumer_group_heartbeat_request& message) {
  if (const std::string_view why = coord::why_consumer_protocol_is_off(at.image(), at.config()); !why.empty()) {
    return at.refuse_group_protocol(why);
  }
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    return std::unexpected(authorization_error(what, privileges::read_group));
  }
  const auto may_describe = [&](std::string_view topic) {
    return authorize(at, what, privileges::describe_topic, topic);
  };
  if (message.subscribed_topic_names && !std::ranges::all_of(*message.subscribed_topic_names, may_describe)) {
    return std::unexpected(authorization_error(what, privileges::describe_topic));
  }
  return {};
}

rt::task<result<coord::consumer_heartbeat_result>> send_consumer_heartbeat(
    shard& at, request& what, const consumer_group_heartbeat_request& message) {
  MOLDAU_CO_TRY(check_consumer_heartbeat(at, what, message));
  const coord::caller from{what.api_version, what.client_id, what.peer->host};
  // Regular expressions are matched on the coordinator's core, where `authorize` can't be called.
  const std::shared_ptr<const authorizer> rules = at.view().access;
  const std::string principal = rules ? what.peer->principal : std::string();
  const std::string address = rules ? what.peer->address : std::string();
  coord::topic_rights rights;
  if (rules) {
    rights.may_describe = [&](std::string_view topic) {
      const privilege needed = privileges::describe_topic;
      return rules->decide({principal, address, needed.operation, needed.resource, topic}).allowed;
    };
  }
  co_return co_await ask_group<coord::consumer_heartbeat_result>(
      at, message.group_id,
      [&](auto& coordinator, coord::instant now, coord::reply<coord::consumer_heartbeat_result> reply) {
        rights.is_stale = rules && !rules->is_current(coordinator.image());
        coordinator.consumer_heartbeat(message, from, rights, now, std::move(reply));
      });
}

rt::task<consumer_group_heartbeat_response> answer_consumer_group_heartbeat(
    shard& at, request& what, const consumer_group_heartbeat_request& message) {
  co_return heartbeat_response<consumer_group_heartbeat_response>(what,
                                                                  co_await send_consumer_heartbeat(at, what, message));
}

}  // namespace

rt::task<answer> consumer_group_heartbeat(shard& at, request& what) {
  return serve<consumer_group_heartbeat_request>(at, what, answer_consumer_group_heartbeat);
}

}  // namespace moldau::broker
