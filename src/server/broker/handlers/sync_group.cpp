#include "core/wire/protocol/sync_group_request.hpp"
#include "core/wire/protocol/sync_group_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::sync_group_request;
using wire::protocol::sync_group_response;

/// KIP-559: from here on the protocol must be named.
constexpr std::int16_t protocol_required_since = 5;

rt::task<sync_group_response> answer_sync_group(shard& at, request& what, sync_group_request& message) {
  sync_group_response out;
  if (what.api_version >= protocol_required_since && (!message.protocol_type || !message.protocol_name)) {
    out.error_code = errc::inconsistent_group_protocol;
    co_return out;
  }
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    co_return sync_group_response{.error_code = errc::group_authorization_failed};
  }
  auto done = co_await ask_group<coord::sync_result>(
      at, message.group_id,
      [&](auto& coordinator, coord::instant now, coord::reply<coord::sync_result> reply) {
        coordinator.sync(message, now, std::move(reply));
      },
      [&] {
        message = {};
        release_request(at, what);
      });
  if (!done) {
    out.error_code = done.error().code;
    // The rebalance is lost with the coordinator that led it. Consumers end with an error if a sync is told of the
    // loading; by this they join again.
    if (out.error_code == errc::coordinator_load_in_progress) out.error_code = errc::rebalance_in_progress;
    co_return out;
  }
  const coord::sync_result& synced = keep(what, *std::move(done));
  out.error_code = synced.error;
  out.protocol_type = synced.protocol_type;
  out.protocol_name = synced.protocol_name;
  out.assignment = synced.assignment;
  co_return out;
}

}  // namespace

rt::task<answer> sync_group(shard& at, request& what) {
  return serve<sync_group_request>(at, what, answer_sync_group);
}

}  // namespace moldau::broker
