#pragma once

#include <optional>
#include <string_view>

#include "core/wire/arena.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/raft/fetch_position.hpp"

namespace moldau::broker {

/// The most that one answer holds of the metadata log or of a snapshot, as in Kafka.
inline constexpr std::uint32_t metadata_fetch_bytes_max = 8U << 20U;

/// Compares a reader's position with the metadata log. On core 0.
[[nodiscard]] raft::fetch_direction direct(metadata_service& in, const raft::fetch_position& from);

/// Tells who leads the metadata quorum, and if asked where, on the reader's own listener. On core 0.
template <typename Response, typename Partition>
void tell_leader(const metadata_service& in, std::string_view listener, bool with_endpoints, wire::arena& arena,
                 Response& response, Partition& partition) {
  const raft::quorum& quorum = in.quorum();
  partition.current_leader.leader_id = quorum.leader();
  partition.current_leader.leader_epoch = quorum.epoch();
  if (!with_endpoints) return;
  // A leader that removes itself isn't among the voters.
  const raft::voter* leader = quorum.voters().find(quorum.leader());
  // Configured voters have one address, on this node's first listener. A reader on another one can't use it.
  const bool is_on_first = listener == in.replica().listener();
  const std::vector<raft::endpoint>& endpoints = leader != nullptr && (is_on_first || leader->endpoints.size() > 1)
                                                     ? leader->endpoints
                                                     : quorum.leader_endpoints();
  for (const raft::endpoint& at : endpoints) {
    if (at.name != listener && (endpoints.size() > 1 || !is_on_first)) continue;
    auto& to = response.node_endpoints.emplace_back();
    to.node_id = quorum.leader();
    to.host = arena.store(at.host);
    to.port = at.port;
  }
}

}  // namespace moldau::broker
