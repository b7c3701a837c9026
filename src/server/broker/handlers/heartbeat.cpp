#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/heartbeat_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::heartbeat_request;

rt::task<wire::protocol::heartbeat_response> answer_heartbeat(shard& at, request& what,
                                                              const heartbeat_request& message) {
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    co_return wire::protocol::heartbeat_response{.error_code = errc::group_authorization_failed};
  }
  const auto done = co_await ask_group<errc>(at, message.group_id,
                                             [&](auto& coordinator, coord::instant now, coord::reply<errc> reply) {
                                               coordinator.heartbeat(message, now, std::move(reply));
                                             });
  wire::protocol::heartbeat_response out;
  out.error_code = done ? *done : done.error().code;
  // While groups are loaded nobody can tell whether the member is one: it goes on.
  if (out.error_code == errc::coordinator_load_in_progress) out.error_code = errc::none;
  co_return out;
}

}  // namespace

rt::task<answer> heartbeat(shard& at, request& what) {
  return serve<heartbeat_request>(at, what, answer_heartbeat);
}

}  // namespace moldau::broker
