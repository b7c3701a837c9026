#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/broker/control_plane.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {

/// Answers AddRaftVoter and RemoveRaftVoter. The quorum's leader runs `change(metadata_service&)`, a task of
/// `result<void>`; a broker forwards its client's request there and waits up to `timeout_ms` for the response.
template <typename Response, typename Request, typename Change>
rt::task<Response> change_voters(shard& at, request& what, const Request& message, std::int64_t timeout_ms,
                                 Change change) {
  // Nothing if the request is to be forwarded.
  const auto run_here = [&]() -> rt::task<std::optional<result<void>>> {
    metadata_service& metadata = at.control().metadata();
    if (!metadata.replica().is_same_cluster(message.cluster_id)) {
      co_return result<void>(fail(errc::inconsistent_cluster_id, "The request names another cluster."));
    }
    if (metadata.quorum().is_leader()) co_return co_await change(metadata);
    if (!what.peer->controller) co_return std::nullopt;
    co_return result<void>(fail(errc::not_leader_or_follower, "This node doesn't lead the metadata quorum."));
  };
  const auto run_there = [&]() -> rt::task<result<void>> {
    constexpr std::int64_t margin_ms = 2'000;
    const auto got = co_await forward_to_quorum_leader(at, what, timeout_ms + margin_ms);
    if (!got) {
      errc code = got.error().code;
      if (code == errc::not_controller) {
        code = errc::not_leader_or_follower;
      } else if (code != errc::unsupported_version && code != errc::unknown_server_error) {
        code = errc::request_timed_out;
      }
      co_return fail(code, got.error().message);
    }
    wire::reader from(got->body);
    MOLDAU_CO_TRY_ASSIGN(const Response reply, Response::decode(from, what.api_version));
    if (reply.error_code == errc::none) co_return result<void>{};
    co_return fail(reply.error_code, std::string(reply.error_message.value_or(name(reply.error_code))));
  };
  auto done = co_await at.world().call_on(0, run_here);
  if (!done) done = co_await run_there();
  Response out;
  out.error_message.reset();
  if (!done->has_value()) {
    out.error_code = done->error().code;
    out.error_message = what.arena.store(std::string_view(done->error().message));
  }
  co_return out;
}

}  // namespace moldau::broker
