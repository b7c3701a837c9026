#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/replication/created_logs.hpp"
#include "server/broker/replication/isr_changes.hpp"
#include "server/broker/replication/replica_tasks.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/image.hpp"
#include "server/storage/async_mutex.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {

class controller_channel;
class lifecycle;
class metadata_recorder;
class node_services;

/// Gives each replica of this broker the role that the published metadata says: makes its log, has it lead or follow,
/// and removes the log when the topic or this replica is gone. Lives on core 0.
///
/// Each replica is updated by a task of its own, which waits only for its own log directory. So a replica's role may
/// lag behind the shards' image. The shards give up lost leaderships by themselves, without such a task.
class partition_roles {
 public:
  struct dependencies {
    node_services& node;
    lifecycle& life;
    /// The newest view, for the logs' options.
    const cluster_view& view;
    storage::log_manager& logs;
    metadata_recorder& recorder;
    controller_channel& controllers;
    /// The value of `node_services::has_pending_roles`.
    std::atomic<bool>& has_pending;
  };
  struct hooks {
    /// A replicated partition has lost its leader, so the controller waits for a report on it.
    std::function<void()> on_report_due;
    /// These partitions were updated, so their directories may differ from the metadata's.
    std::function<void(const metadata::image_changes&)> on_logs_changed;
  };

  /// `has_unusable_directory`: some of `log.dirs` couldn't be used at the start, so the log manager lacks them.
  partition_roles(dependencies parts, hooks chosen, bool has_unusable_directory);

  /// As `created_logs::load`; before the first `apply`.
  [[nodiscard]] rt::task<result<void>> load(std::vector<std::string> directories, bool is_stale_copy) {
    return created_.load(std::move(directories), is_stale_copy);
  }
  /// Call it before the shards get an image with changed partitions. The waits below last until its `apply`.
  void expect_image();
  /// Starts to update the replicas that `changes` names, or all if it is null. Every shard must have the image.
  void apply(std::shared_ptr<const metadata::image> image, const metadata::image_changes* changes);
  /// Waits for the updates of the first `apply`, however slow a disk is.
  rt::task<void> finish_start();

  // These wait for pending updates, but not for those that a stalled disk blocks.
  rt::task<void> await_all();
  rt::task<void> await_topics(std::vector<std::string> names);
  /// Only for the partitions that this broker is about to lead.
  rt::task<void> await_leads(std::vector<topic_id_partition> keys);

  /// Call it after each check of the disk watchdog. Ends the waits for stalled disks, and retries postponed logs.
  void disks_checked();
  /// Closes the replicas of a failed directory. They stay closed until the next start.
  [[nodiscard]] rt::task<void> take_offline(std::size_t directory);
  /// A sentence if replicas wait for inodes or descriptors to get their logs; otherwise empty.
  [[nodiscard]] std::string describe_postponed() const;
  /// A sentence if the logs of replicas can't be opened, as with a bad sector; otherwise empty.
  [[nodiscard]] std::string describe_unservable() const;
  /// The replicas without a log that may have one in a directory that couldn't be read at the start.
  [[nodiscard]] const std::set<topic_id_partition>& unreachable_replicas() const { return unreachable_; }
  /// Begins or cancels a move between log directories, with the error codes of AlterReplicaLogDirs. For a replica that
  /// isn't here yet, the directory is remembered.
  [[nodiscard]] rt::task<errc> begin_move(topic_id_partition key, topic_partition name, std::size_t directory,
                                          bool is_cordoned);
  /// Closes the replica, and opens it again from its copy. Errors: `would_block`: try again soon; `closed`: the move
  /// has been cancelled; as `log_manager::finish_move`.
  [[nodiscard]] rt::task<result<std::uint64_t>> finish_move(topic_id_partition key);
  /// Carries what a leader of this broker proposes to the controller, and the answer back.
  void propose(replica::isr_proposal what) { isr_.propose(std::move(what)); }

  rt::task<void> stop_proposals() { return isr_.stop(); }
  /// Waits for all updates. Call it after the last `apply`.
  rt::task<void> drained();

 private:
  [[nodiscard]] bool is_replica(const metadata::partition* of) const;
  void find_unreachable();
  [[nodiscard]] std::map<topic_id_partition, topic_partition> find_removed(const metadata::image_changes* changes);
  /// Brings one replica in line with the latest image.
  rt::task<void> update(topic_id_partition key);
  void updated(const topic_id_partition& key);
  void report_updated_logs();
  rt::task<void> await_updates(std::vector<topic_id_partition> keys, bool ends_when_stalled);
  [[nodiscard]] std::vector<topic_id_partition> pending_keys() const;
  rt::task<void> retry_postponed();
  rt::task<void> save_created_logs();

  // These run in the replica's turn.
  rt::task<void> open(const metadata::image& image, const metadata::topic& topic, const metadata::partition& partition,
                      offset recorded_at);
  /// False if the replica stays offline.
  rt::task<bool> create_log(const metadata::topic& topic, const metadata::partition& partition);
  /// Doesn't wait for a hung disk.
  rt::task<void> assign(topic_id_partition key, replica::assignment role);
  /// Doesn't wait for readers that a hung disk blocks.
  rt::task<void> close(topic_id_partition key);
  rt::task<void> remove(topic_id_partition key, offset recorded_at);
  rt::task<void> cancel_move(topic_id_partition key);
  rt::task<void> leave_failed_directory(topic_id_partition key, std::size_t directory);
  rt::task<errc> begin_move_alone(topic_id_partition key, std::size_t directory, bool is_cordoned);
  rt::task<result<std::uint64_t>> finish_move_alone(topic_id_partition key);

  /// Whether the directory is stalled, and its waits haven't been ended yet.
  [[nodiscard]] bool blocks(std::size_t directory) const;
  [[nodiscard]] bool is_update_blocked(const topic_id_partition& key) const;
  /// Whether the log's directory blocks, or the target of its move.
  [[nodiscard]] bool touches_stalled_disk(const topic_id_partition& key) const;
  /// Whether an empty log holds all that this replica has ever confirmed, and it counts as having all that is
  /// committed.
  [[nodiscard]] bool is_new(const topic_id_partition& key, const metadata::partition& partition) const;

  node_services& node_;
  rt::world& world_;
  const broker_id self_;
  lifecycle& life_;
  const cluster_view& view_;
  storage::log_manager& logs_;
  metadata_recorder& recorder_;
  std::atomic<bool>& has_pending_;
  hooks hooks_;
  const bool has_unusable_directory_;
  created_logs created_;
  isr_changes isr_;
  replica_tasks tasks_;
  /// One for each directory: a large topic's removal would otherwise keep all of its workers from writing.
  std::deque<storage::async_mutex> removal_queues_;

  /// The last image that `apply` has got.
  std::shared_ptr<const metadata::image> image_;
  bool expects_image_ = false;
  bool has_started_ = false;
  /// An update has ended, or a disk has been checked.
  rt::event progress_;
  metadata::image_changes unreported_;
  std::set<topic_id_partition> unreachable_;
  std::map<topic_id_partition, topic_partition> postponed_;
  std::string postponed_reason_;
  /// With a sentence that gives the reason.
  std::map<topic_id_partition, std::string> unservable_;
  bool is_retrying_postponed_ = false;
  std::map<topic_id_partition, directory_id> requested_directories_;
  rt::gate saving_;
};

}  // namespace moldau::broker
