#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/operations/risks.hpp"
#include "moldau/client/admin.hpp"

/// The judgement of a cluster's health. `moldau cluster health` reads the facts with `check_health`. The console reads
/// them for each of its samples, and passes them to the same rules.
namespace moldau::operations {

struct health_report {
  std::optional<client::described_quorum> quorum;
  std::size_t brokers = 0;
  std::size_t partitions = 0;
  std::size_t single_replica_partitions = 0;
  bool has_offsets_topic = false;
  std::vector<std::int32_t> fenced;
  std::vector<std::string> offline;
  std::vector<std::string> under_replicated;
  std::vector<std::string> problems;
  /// Risks that don't make the cluster unhealthy.
  std::vector<std::string> warnings;
  std::vector<std::string> unknown;
  cluster_outline outline;
};

/// Blocks. `quorum` is the outcome of `describe_quorum`.
[[nodiscard]] result<health_report> check_health(client::admin& admin, const client::described_cluster& cluster,
                                                 result<client::described_quorum> quorum);

inline constexpr std::string_view leaderless_quorum_problem =
    "the metadata quorum has no leader, so brokers and partitions are shown as they last were: start a majority of "
    "the voters. If they run, their logs and /readyz tell the reason";

[[nodiscard]] std::string describe_fenced_broker(broker_id broker);

/// A replica that `move` is adding isn't missing. `move` may be null.
[[nodiscard]] bool is_under_replicated(const client::described_partition& partition, const client::reassignment* move);

/// Each sentence names the broker.
struct broker_findings {
  std::vector<std::string> problems = {};
  std::vector<std::string> warnings = {};
};

/// `settings` is the broker's configuration; empty if the user may not read it.
[[nodiscard]] broker_findings judge_broker(broker_id broker, const std::vector<client::described_log_dir>& directories,
                                           const std::vector<client::config_entry>& settings);

/// For a cluster without `__consumer_offsets`: adds a warning, once, if that topic can't be created.
void add_group_warning(const std::vector<client::config_entry>& settings, std::size_t brokers,
                       std::vector<std::string>& warnings);

}  // namespace moldau::operations
