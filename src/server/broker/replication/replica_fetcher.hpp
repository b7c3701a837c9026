#pragma once

#include <list>
#include <map>
#include <memory>
#include <tuple>

#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/replication/fetch_lane.hpp"
#include "server/broker/replication/sync_reporter.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

class shard;

/// Keeps this core's followers up to date, each by one of the lanes to its leader. Replicas that are catching up have
/// lanes of their own, so that no in-sync replica waits for a backlog. Lives on the core.
class replica_fetcher {
 public:
  explicit replica_fetcher(shard& at);

  /// The partition's role may have changed: from now on it is fetched from its leader, or not at all.
  void update(replica::partition& partition);
  /// Puts a partition that is being fetched into a lane of that kind.
  void assign(replica::partition& partition, lane_kind kind);
  /// Whether some partition is in a lane for backlogs.
  [[nodiscard]] bool has_backlog() const { return backlog_count_ > 0; }
  /// Stops fetching for the partition and closes it; returns when its last user has left, and it is destroyed.
  rt::task<void> close(std::unique_ptr<replica::partition> partition);
  /// The metadata has changed.
  void try_again();
  /// Fetches nothing more, but doesn't wait for the disk.
  void halt();
  rt::task<void> stop();

 private:
  using lane_key = std::tuple<broker_id, unsigned, lane_kind>;

  void forget(const topic_id_partition& id);

  shard& shard_;
  std::unique_ptr<base::counter> checks_;
  /// By leader.
  std::map<broker_id, std::shared_ptr<sync_reporter>> reporters_;
  std::map<lane_key, std::unique_ptr<fetch_lane>> lanes_;
  std::map<topic_id_partition, fetch_lane*> lane_of_;
  /// Not owned by the frames of `close`: a simulated kill destroys those before the frames that still use a partition.
  std::list<std::unique_ptr<replica::partition>> closing_;
  std::size_t backlog_count_ = 0;
  bool stopping_ = false;
};

}  // namespace moldau::broker
