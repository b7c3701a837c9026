#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/core/result.hpp"
#include "server/balance/plan.hpp"

/// Reads where replicas are and how large, for the commands that move them.
namespace moldau::operations {

struct disk_usage {
  /// All registered brokers. One that doesn't respond counts as down.
  std::vector<balance::broker> brokers;
  std::map<topic_partition, std::map<broker_id, std::int64_t>> replica_bytes;
  /// The disk that each replica is on.
  std::map<std::pair<topic_partition, broker_id>, balance::disk_space> replica_disks;

  /// Of the largest replica.
  [[nodiscard]] std::int64_t size_of(const topic_partition& partition) const;
  /// How much the new replica on that broker still lacks.
  [[nodiscard]] std::int64_t missing_bytes(const topic_partition& partition, broker_id on) const;
};

struct placement {
  /// As it will be once `ongoing` has ended.
  balance::cluster cluster;
  std::vector<balance::move> ongoing;
  disk_usage disks;
};

[[nodiscard]] result<disk_usage> read_disk_usage(client::admin& admin);
[[nodiscard]] result<placement> read_placement(client::admin& admin);
[[nodiscard]] result<std::vector<std::string>> read_topic_names(client::admin& admin);

/// Whether a call that failed so may succeed once a broker or the controller is back.
[[nodiscard]] bool is_temporary(const error& why);
/// "1,2,3"
[[nodiscard]] std::string format_brokers(const std::vector<broker_id>& ids);

}  // namespace moldau::operations
