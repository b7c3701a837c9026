#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "admin/console/json.hpp"
#include "admin/console/sample.hpp"
#include "admin/operations/traffic.hpp"

/// The users and clients of a sample.
namespace moldau::console {

struct traffic_sample {
  std::int64_t taken_ms = 0;
  operations::cluster_traffic traffic = {};
  /// For each user whose traffic is unusual now, the time from which that counts as lasting.
  std::map<std::string, std::int64_t> lasting_from_ms = {};
};

/// A burst, as when an application starts its producers, isn't reported. `before` is null for the first sample, which
/// reports at once: whoever has just logged in may be looking for the cause of an alert.
[[nodiscard]] traffic_sample follow_traffic(operations::cluster_traffic traffic, std::int64_t now_ms,
                                            const traffic_sample* before);

/// Blocks. Returns `before` while that is recent, because a broker goes through all its connections for a report.
[[nodiscard]] std::shared_ptr<const traffic_sample> sample_traffic(client::admin& admin, const cluster_sample& cluster,
                                                                   std::shared_ptr<const traffic_sample> before);

[[nodiscard]] json clients_view(const cluster_sample& cluster);
/// For the overview: a user's name and a text for each lasting finding.
[[nodiscard]] json user_findings_view(const cluster_sample& cluster);

}  // namespace moldau::console
