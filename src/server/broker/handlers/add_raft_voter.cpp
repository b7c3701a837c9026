#include <algorithm>
#include <string>

#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/voter_change_call.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::add_raft_voter_request;
using wire::protocol::add_raft_voter_response;

constexpr std::int32_t add_voter_timeout_ms_max = 60'000;

/// A request without listeners, which Kafka refuses, gets those that the controller has registered.
raft::voter new_voter_of(const add_raft_voter_request& message, const metadata::image& image) {
  raft::voter out{.key = {.id = message.voter_id, .directory = message.voter_directory_id},
                  .endpoints = {},
                  .min_kraft_version = 0,
                  .max_kraft_version = raft::max_kraft_version};
  for (const auto& at : message.listeners) {
    out.endpoints.push_back({.name = std::string(at.name), .host = std::string(at.host), .port = at.port});
  }
  const auto registered = image.controllers->find(message.voter_id);
  if (!out.endpoints.empty() || registered == image.controllers->end()) return out;
  for (const metadata::listener& at : registered->second->listeners) {
    out.endpoints.push_back({.name = at.name, .host = at.host, .port = at.port});
  }
  return out;
}

rt::task<add_raft_voter_response> answer_add_raft_voter(shard& at, request& what,
                                                        const add_raft_voter_request& message) {
  const std::int32_t timeout_ms = std::clamp(message.timeout_ms, 0, add_voter_timeout_ms_max);
  const raft::voter added = new_voter_of(message, at.image());
  co_return co_await change_voters<add_raft_voter_response>(
      at, what, message, timeout_ms, [&](metadata_service& metadata) {
        return metadata.replica().add_voter(added, timeout_ms, message.ack_when_committed);
      });
}

}  // namespace

rt::task<answer> add_raft_voter(shard& at, request& what) {
  return serve<add_raft_voter_request>(at, what, answer_add_raft_voter);
}

}  // namespace moldau::broker
