#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/wire/node_report.hpp"
#include "moldau/client/admin.hpp"

/// The early warnings that the console and `moldau cluster health` share. Functions with an `admin` block.
namespace moldau::operations {

using node_reports = client::outcomes<broker_id, wire::node_report>;

/// Has an entry for each node. `controllers` may include brokers. A silent node delays it by a few seconds.
[[nodiscard]] node_reports read_node_reports(client::admin& admin, const std::vector<broker_id>& brokers,
                                             const std::vector<broker_id>& controllers, bool with_clients = false);
/// `min.insync.replicas`, with an entry for each topic.
[[nodiscard]] client::outcomes<std::string, std::size_t> read_min_in_sync(client::admin& admin,
                                                                          const std::vector<std::string>& topics);

struct disk_space {
  broker_id broker;
  std::string path;
  std::int64_t usable_bytes = 0;
  std::int64_t total_bytes = 0;
};

/// The facts that the caller has read already.
struct cluster_outline {
  /// Those that respond.
  std::vector<broker_id> brokers = {};
  std::vector<broker_id> running_voters = {};
  /// 0 if the quorum is unknown.
  std::size_t voters = 0;
  std::int64_t spare_voters = 0;
  /// By topic, the fewest replicas of its replicated partitions.
  std::map<std::string, std::size_t> replicas = {};
  std::vector<disk_space> disks = {};

  void add_partition(const std::string& topic, const client::described_partition& partition);
};

struct cluster_risks {
  std::vector<std::string> warnings = {};
  /// A sentence for each check that couldn't be made.
  std::vector<std::string> unknown = {};
};

[[nodiscard]] cluster_risks find_risks(client::admin& admin, const cluster_outline& cluster);

/// "a, b, c", or the first ten and a count.
[[nodiscard]] std::string name_some(const std::vector<std::string>& names);

}  // namespace moldau::operations
