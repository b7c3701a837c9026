#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/voters.hpp"

namespace moldau::broker {

class connection_factory;

/// How a node with unformatted directories enters its cluster.
enum class first_start : std::uint8_t {
  /// It creates the cluster, as its only voter.
  founds,
  /// Its properties name it as a controller of the quorum: it asks for a vote if it has none.
  joins_as_voter,
  joins,
};

/// With `controller.quorum.voters`, only a single voter founds by itself. With `controller.quorum.bootstrap.servers`,
/// the first server founds once all others have said that they belong to no cluster.
///
/// `listeners`: this node's advertised controller listeners. Waits, and logs why, until the answer is certain.
/// Errors: `closed`, once `is_cancelled` returns true.
[[nodiscard]] rt::task<result<first_start>> decide_first_start(rt::world& world, const config::broker_config& config,
                                                               const connection_factory& connections,
                                                               std::vector<raft::endpoint> listeners,
                                                               std::function<bool()> is_cancelled);

/// Asks a controller for its cluster id, which is empty while it has none. Errors: as `peer::connection::call`.
[[nodiscard]] rt::task<result<std::string>> ask_cluster_id(rt::world& world, const connection_factory& connections,
                                                           rt::endpoint controller, std::int64_t timeout_ms);

}  // namespace moldau::broker
