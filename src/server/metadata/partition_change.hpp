#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/log_comparison.hpp"
#include "server/metadata/reassignment.hpp"

namespace moldau::metadata {

/// Whom an election may choose.
enum class election : std::uint8_t {
  /// A replica that has all acknowledged records; the present leader stays if it may.
  online,
  /// The same, but the first replica comes before the present leader.
  preferred,
  /// Any replica that is alive, if none has all acknowledged records (`unclean.leader.election.enable`).
  unclean,
};

/// A partition's next state as its controller wants it; `build` elects a leader and makes the record.
struct partition_change {
  const partition* before = nullptr;
  topic_id topic;
  std::int16_t metadata_version = 0;
  /// Who could lead at all: alive, with the replica's directory online.
  std::function<bool(broker_id)> acceptable;
  /// Whether that broker gives up a lead only by naming its successor (handover.hpp).
  std::function<bool(broker_id)> hands_over;
  /// The successor that the leader has named; `no_broker` if it refuses the handover.
  std::optional<broker_id> successor;
  std::vector<broker_id> isr;
  /// Starts, changes or cancels a reassignment; none: the replicas stay.
  std::optional<replica_set> replicas;
  /// One a replica; none: they stay.
  std::optional<std::vector<directory_id>> directories;
  /// A broker that crashed or has a damaged log. It isn't eligible, but its log still takes part in a comparison.
  broker_id unclean = no_broker;
  /// A broker that has registered again after a clean stop.
  broker_id restarted = no_broker;
  /// The leader has announced records that it acknowledges early (handover.hpp).
  bool has_early_records = false;
  /// As configured, though the partition may have fewer replicas.
  std::int32_t min_insync_replicas = 1;
  /// Eligible leader replicas (KIP-966) are on.
  bool elr = false;
  metadata::election election = metadata::election::online;
  /// Whether the leader still has to recover from an unclean election; nothing: as it is.
  std::optional<bool> recovering;
  /// The replicas' logs compared, for a partition with no in-sync or eligible replica to elect.
  log_comparison compared;
  /// Begins a new leader epoch even if the leader stays.
  bool new_epoch = false;
  /// Called by `build` with a new leader that may lack committed records which another replica held.
  std::function<void(broker_id)> on_unclean_election;

  /// Whether `isr` allows the reassignment in progress to end. `build` then ends it, or first asks a leader that
  /// leaves for a handover.
  [[nodiscard]] bool completes_reassignment() const;
  /// The PartitionChangeRecord; nothing if all stays as it is.
  [[nodiscard]] std::optional<shared_bytes> build() const;
};

}  // namespace moldau::metadata
