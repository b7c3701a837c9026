#pragma once

#include <functional>
#include <map>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

/// Orders the work on a broker's replicas. Lives on core 0.
///
/// Work on one folder name runs in the order of its requests, so a deleted topic's log is gone before its successor's
/// is made. Work on different names runs side by side, so a replica on a hung disk delays no other.
class replica_tasks {
 public:
  using work = std::move_only_function<rt::task<void>()>;

  struct pending_replica {
    topic_partition name;
    /// A leader epoch of this broker begins with the pending update.
    bool begins_lead = false;
    /// An update hasn't started yet, so it will see the latest metadata.
    bool has_waiting_update = false;
    unsigned updates = 0;
  };

  /// `update` brings one replica in line with the latest metadata. `on_updated` is called after each such run.
  replica_tasks(rt::world& world, std::function<rt::task<void>(topic_id_partition)> update,
                std::function<void(const topic_id_partition&)> on_updated);

  /// Starts an update, unless one is waiting already.
  void request_update(const topic_id_partition& key, const topic_partition& name, bool begins_lead = false);
  /// Runs `what` in its turn among the updates of that name.
  rt::task<void> run_alone(topic_partition name, work what);

  /// The replicas with unfinished updates.
  [[nodiscard]] const std::map<topic_id_partition, pending_replica>& pending() const { return pending_; }
  rt::task<void> drained() { return running_.drained(); }

 private:
  struct folder_lock {
    explicit folder_lock(rt::world& world) : mutex(world) {}
    storage::async_mutex mutex;
    unsigned users = 0;
  };

  rt::task<void> run_update(topic_id_partition key, topic_partition name);

  rt::world& world_;
  std::function<rt::task<void>(topic_id_partition)> update_;
  std::function<void(const topic_id_partition&)> on_updated_;
  std::map<topic_id_partition, pending_replica> pending_;
  std::map<topic_partition, folder_lock> locks_;
  rt::gate running_;
};

}  // namespace moldau::broker
