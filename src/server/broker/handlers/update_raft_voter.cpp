#include "core/wire/protocol/update_raft_voter_request.hpp"
#include "core/wire/protocol/update_raft_voter_response.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::update_raft_voter_request;
using wire::protocol::update_raft_voter_response;

raft::voter voter_of(const update_raft_voter_request& message) {
  raft::voter out{.key = {.id = message.voter_id, .directory = message.voter_directory_id},
                  .endpoints = {},
                  .min_kraft_version = message.kraft_version_feature.min_supported_version,
                  .max_kraft_version = message.kraft_version_feature.max_supported_version};
  for (const auto& at : message.listeners) {
    out.endpoints.push_back({.name = std::string(at.name), .host = std::string(at.host), .port = at.port});
  }
  return out;
}

rt::task<update_raft_voter_response> answer_update_raft_voter(shard& at, request& what,
                                                              const update_raft_voter_request& message) {
  co_return co_await at.world().call_on(0, [&]() -> rt::task<update_raft_voter_response> {
    metadata_service& metadata = at.control().metadata();
    update_raft_voter_response out;
    if (!metadata.replica().is_same_cluster(message.cluster_id)) {
      out.error_code = errc::inconsistent_cluster_id;
      co_return out;
    }
    out.error_code = metadata.replica().update_voter(voter_of(message), message.current_leader_epoch);
    const raft::quorum& quorum = metadata.quorum();
    out.current_leader.leader_id = quorum.leader();
    out.current_leader.leader_epoch = quorum.epoch();
    if (quorum.leader() != no_broker && !quorum.leader_endpoints().empty()) {
      const raft::endpoint& leader = quorum.leader_endpoints().front();
      out.current_leader.host = what.arena.store(std::string_view(leader.host));
      out.current_leader.port = leader.port;
    }
    co_return out;
  });
}

}  // namespace

rt::task<answer> update_raft_voter(shard& at, request& what) {
  return serve<update_raft_voter_request>(at, what, answer_update_raft_voter);
}

}  // namespace moldau::broker
