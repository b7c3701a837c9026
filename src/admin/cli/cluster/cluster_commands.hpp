#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

/// The `moldau cluster` commands that check and repair a cluster.
namespace moldau::cli {

struct cluster_arguments {
  std::int32_t node = -1;
  /// NAME://host:port
  std::vector<std::string> listeners;
  std::vector<std::string> topics;
  std::vector<std::int32_t> partitions;
  bool unclean = false;
  bool is_strict = false;
  bool by_user = false;
  std::int64_t wait_s = 0;
  std::vector<std::string> allowed_outages;
  /// Empty for all that run.
  std::vector<std::int32_t> brokers;
  std::string log_level;
};

/// Exits with 0 only if every voter and broker runs and every replica is in sync. With `is_strict`, a warning fails
/// too.
int cluster_health(const context& in, bool is_strict = false);
/// Exits with 0 only if the quorum and every topic's writes survive the node's stop.
int cluster_may_stop(const context& in, const cluster_arguments& told);
int cluster_clients(const context& in, const cluster_arguments& told);
int cluster_log_level(const context& in, const cluster_arguments& told);
int cluster_elect(const context& in, const cluster_arguments& told);
int cluster_unregister(const context& in, const cluster_arguments& told);
int cluster_add_voter(const context& in, const cluster_arguments& told);
int cluster_remove_voter(const context& in, const cluster_arguments& told);

}  // namespace moldau::cli
