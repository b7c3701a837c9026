#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "moldau/core/ids.hpp"
#include "server/metadata/image.hpp"

namespace moldau::metadata {

[[nodiscard]] inline bool has_replica(const std::vector<broker_id>& list, broker_id id) {
  return std::ranges::find(list, id) != list.end();
}

[[nodiscard]] inline std::vector<broker_id> without_replicas(std::vector<broker_id> list,
                                                             const std::vector<broker_id>& unwanted) {
  std::erase_if(list, [&](broker_id id) { return has_replica(unwanted, id); });
  return list;
}

/// A partition's replicas. During a reassignment (KIP-455) they are the target followed by the replicas that leave.
struct replica_set {
  std::vector<broker_id> replicas;
  std::vector<broker_id> adding;
  std::vector<broker_id> removing;

  [[nodiscard]] static replica_set of(const partition& p) {
    return {.replicas = p.replicas, .adding = p.adding_replicas, .removing = p.removing_replicas};
  }
  [[nodiscard]] bool is_reassigning() const { return !adding.empty() || !removing.empty(); }
  [[nodiscard]] std::vector<broker_id> target() const { return without_replicas(replicas, removing); }
  [[nodiscard]] std::vector<broker_id> original() const { return without_replicas(replicas, adding); }
};

[[nodiscard]] inline bool is_reassigning(const partition& p) {
  return !p.adding_replicas.empty() || !p.removing_replicas.empty();
}

/// How many replicas must be in sync for a commit: `min.insync.replicas`, or all if the partition has fewer. Replicas
/// that are being added don't raise that number, or a partition with one replica would refuse writes while it moves.
[[nodiscard]] inline std::size_t in_sync_needed(std::int32_t min_in_sync, std::size_t replicas, std::size_t adding) {
  const std::size_t original = replicas > adding ? replicas - adding : 1;
  return std::min(static_cast<std::size_t>(std::max(min_in_sync, 1)), original);
}
[[nodiscard]] inline std::size_t in_sync_needed(std::int32_t min_in_sync, const partition& p) {
  return in_sync_needed(min_in_sync, p.replicas.size(), p.adding_replicas.size());
}

}  // namespace moldau::metadata
