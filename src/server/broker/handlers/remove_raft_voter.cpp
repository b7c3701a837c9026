#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/voter_change_call.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::remove_raft_voter_request;
using wire::protocol::remove_raft_voter_response;

/// The request has no timeout of its own.
constexpr std::int64_t remove_voter_timeout_ms = 10'000;

rt::task<remove_raft_voter_response> answer_remove_raft_voter(shard& at, request& what,
                                                              const remove_raft_voter_request& message) {
  co_return co_await change_voters<remove_raft_voter_response>(
      at, what, message, remove_voter_timeout_ms, [&](metadata_service& metadata) {
        return metadata.replica().remove_voter({.id = message.voter_id, .directory = message.voter_directory_id},
                                               remove_voter_timeout_ms);
      });
}

}  // namespace

rt::task<answer> remove_raft_voter(shard& at, request& what) {
  return serve<remove_raft_voter_request>(at, what, answer_remove_raft_voter);
}

}  // namespace moldau::broker
