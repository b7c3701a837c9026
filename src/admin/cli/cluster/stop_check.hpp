#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

/// Decides whether a cluster can spare a node. Does no I/O.
namespace moldau::cli {

struct stop_partition {
  std::string topic;
  client::described_partition placement;
  std::size_t min_in_sync = 1;
  /// How many of its replicas a move is adding.
  std::size_t adding = 0;
};

struct stop_facts {
  std::set<broker_id> voters = {};
  /// The voters that run and have caught up.
  std::set<broker_id> working_voters = {};
  /// A dead broker stays among the in-sync replicas until it is fenced, so only these count.
  std::set<broker_id> running_brokers = {};
  std::vector<stop_partition> partitions = {};
};

/// The outages that even a healthy cluster can't avoid, by their names for `--allow`.
namespace outage {
inline constexpr const char* single_replica = "single-replica";
inline constexpr const char* blocked_writes = "blocked-writes";
inline constexpr const char* quorum = "quorum";
}  // namespace outage

struct stop_rules {
  std::vector<std::string> allowed_outages = {};
  /// All other voters must work, and the node's partitions must have all their replicas in sync.
  bool is_strict = false;
};

struct stop_verdict {
  /// Empty if the node may stop.
  std::vector<std::string> obstacles = {};
  std::vector<std::string> warnings = {};
  /// Waiting won't remove one of the obstacles.
  bool is_final = false;
};

[[nodiscard]] stop_verdict check_stop(broker_id node, const stop_facts& cluster, const stop_rules& rules);

}  // namespace moldau::cli
