#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/wire/node_report.hpp"
#include "moldau/client/admin.hpp"

/// The traffic of users and clients, for `moldau cluster clients` and the console.
namespace moldau::operations {

struct client_total {
  wire::client_traffic traffic = {};
  std::vector<std::int32_t> brokers = {};
};

/// Summed over the brokers.
struct cluster_traffic {
  std::map<std::string, wire::user_traffic> users = {};
  std::map<wire::client_identity, client_total> clients = {};
  /// The brokers that gave no report, such as Apache Kafka's, with the reason.
  std::map<broker_id, std::string> silent = {};
  /// The number of each broker's least busy clients that it left out.
  std::map<broker_id, std::int64_t> omitted_clients = {};
};

/// Blocks for at most a few seconds.
[[nodiscard]] cluster_traffic read_traffic(client::admin& admin, const std::vector<broker_id>& brokers);

/// Such as "is slowed down by a quota", by the thresholds of the alerts. Empty for ordinary traffic.
[[nodiscard]] std::vector<std::string> judge_user(const wire::user_traffic& traffic);

}  // namespace moldau::operations
