#pragma once

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/metadata/replica_report.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

class shard;

/// "1, 2, 3", for messages.
[[nodiscard]] std::string list_brokers(const std::vector<broker_id>& ids);

/// Watches one core's replicas: reports the troubled ones to the controller, and counts and logs changes of the in-sync
/// replicas. Lives on the core.
class replica_monitor {
 public:
  explicit replica_monitor(shard& at);

  /// Call when the partition's role or the condition of its log may have changed.
  void update(const replica::partition& partition);
  /// Call before the partition closes.
  void forget(const topic_id_partition& id);
  void in_sync_changed(const replica::partition& partition, const std::vector<broker_id>& before);
  void stop();

  /// May be called on any core.
  [[nodiscard]] bool has_reports() const { return has_reports_.load(std::memory_order_relaxed); }
  /// The replicas that have no leader or whose log isn't intact.
  [[nodiscard]] std::vector<metadata::replica_report> reports() const;

 private:
  /// A broker that dies changes thousands of partitions at once: they are logged in one line.
  struct change_summary {
    std::size_t count = 0;
    std::string example;
  };
  void log_changes();

  shard& shard_;
  std::map<topic_id_partition, const replica::partition*> troubled_;
  std::atomic<bool> has_reports_ = false;
  std::unique_ptr<base::counter> shrinks_;
  std::unique_ptr<base::counter> expansions_;
  /// By the broker that has left the in-sync replicas.
  std::map<broker_id, change_summary> shrunk_;
  change_summary grown_;
  std::unique_ptr<rt::timer> log_timer_;
};

}  // namespace moldau::broker
