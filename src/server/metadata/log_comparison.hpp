#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "moldau/core/ids.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::metadata {

/// The controller's knowledge of one replica of a partition that has no leader.
struct replica_standing {
  broker_id id = no_broker;
  /// It held every committed record when it was last in sync, and nothing has been committed without it.
  bool candidate = false;
  bool last_leader = false;
  /// Its broker runs and could lead now.
  bool present = false;
  /// Nothing if it is absent, or its broker sends no reports (Apache Kafka).
  std::optional<replica_report> report;
  std::int64_t present_since_ms = 0;
};

struct log_comparison {
  /// The best of the replicas that are present; `no_broker` if there is none.
  broker_id best = no_broker;
  /// No absent replica is worth waiting for any longer.
  bool decided = false;
  /// An undamaged candidate vouches that `best` has every committed record.
  bool lossless = false;
};

/// Chooses a leader among replicas whose brokers have crashed: the latest epoch wins, then the longest log.
///
/// No checksum reveals a missing tail, so one replica's word is accepted only after the others have had `grace_ms` to
/// return. A replica that is known to be incomplete leads only after all replicas were compared. Ties go to the log in
/// better condition, then to the earlier replica.
[[nodiscard]] log_comparison compare_logs(std::span<const replica_standing> replicas, std::int64_t now_ms,
                                          std::int64_t grace_ms);

}  // namespace moldau::metadata
