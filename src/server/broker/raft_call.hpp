#pragma once

#include "core/base/topic_name.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/raft/wire_messages.hpp"

namespace moldau::broker {

/// The whole handler of Vote, BeginQuorumEpoch and EndQuorumEpoch: what one voter asks of another.
template <typename Request, typename Response>
rt::task<answer> serve_voter(shard& at, request& what) {
  const auto message = decode_request<Request>(at, what);
  if (!message) co_return answer::close_connection();
  Response out;
  const bool answered = co_await at.world().call_on(0, [&]() -> rt::task<bool> {
    metadata_log& replica = at.control().metadata().replica();
    if (!replica.is_same_cluster(message->cluster_id)) {
      out.error_code = errc::inconsistent_cluster_id;
      co_return true;
    }
    const auto asked = raft::from_wire(*message);
    if (!asked) {
      out.error_code = asked.error().code;
      co_return true;
    }
    const auto done = co_await replica.answer(*asked);
    if (done) raft::write_answer(*done, base::metadata_topic, out);
    co_return done.has_value();
  });
  if (!answered) co_return answer::close_connection();
  co_return answer_with(at, what, encode_response(what, out));
}

}  // namespace moldau::broker
