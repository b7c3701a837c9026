#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/replication/created_logs.hpp"
#include "broker/replication/isr_changes.hpp"
#include "broker/replication/throttle.hpp"
#include "broker/wiring/controller_channel.hpp"
#include "metadata/changes.hpp"
#include "metadata/image.hpp"
#include "metadata/replica_report.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "rt/task.hpp"
#include "rt/world.hpp"
#include "storage/async_mutex.hpp"
#include "storage/log_manager.hpp"

namespace moldau::broker {

class shard;

/// Gives each partition of this broker the role that the metadata says: makes its log, has it lead or follow, and takes
/// the log away when the topic or this replica is gone. Lives on core 0; the calls that open or close logs run one
/// after another.
class partition_roles {
 public:
  struct surroundings {
    broker_id self = no_broker;
    std::function<shard&(unsigned core)> shard_of;
    std::function<std::int64_t()> broker_epoch;
    /// A log can't be made or removed: the node has to stop.
    std::function<void(const error&)> on_fatal;
    /// Some of `log.dirs` couldn't be used at the start, so the log manager doesn't know of them.
    bool has_unusable_directory = false;
  };

  partition_roles(rt::world& world, storage::log_manager& logs, surroundings around, controller_channel& controllers);

  /// As `created_logs::load`; before the first `apply`.
  [[nodiscard]] rt::task<result<void>> load(std::vector<std::string> directories, bool is_stale_copy) {
    return created_.load(std::move(directories), is_stale_copy);
  }

  /// Brings the partitions in line with `image`: those that `changes` names, or all if it is null. Returns when each
  /// has its role, so that a topic can be used once its creation is answered.
  [[nodiscard]] rt::task<void> apply(const metadata::image& image, const metadata::image_changes* changes);
  /// Closes the replicas of a failed directory. They stay closed until the next start.
  [[nodiscard]] rt::task<void> take_offline(std::size_t directory);
  /// Whether `take_offline` has ended for it.
  [[nodiscard]] bool is_offline(std::size_t directory) const { return offline_directories_.contains(directory); }
  /// Whether replicas wait for inodes or descriptors to get their logs, or for a stalled disk to lose them.
  [[nodiscard]] bool has_postponed() const { return !postponed_.empty() || !postponed_removals_.empty(); }
  /// A sentence; empty if none waits.
  [[nodiscard]] std::string describe_postponed() const;
  /// Tries again to remove and create their logs. Returns whether any was created.
  [[nodiscard]] rt::task<bool> create_postponed(const metadata::image& image);
  /// The replicas without a log that may have one in a directory that couldn't be read at the start.
  [[nodiscard]] const std::set<topic_id_partition>& unreachable_replicas() const { return unreachable_; }
  /// Begins or cancels a move between log directories, with the error codes of AlterReplicaLogDirs. For a replica that
  /// isn't here yet, the directory is remembered.
  [[nodiscard]] rt::task<errc> begin_move(topic_id_partition key, std::size_t directory, bool is_cordoned);
  /// Closes the replica, and opens it again from its copy. Errors: `would_block`: try again soon; `closed`: the move
  /// has been cancelled; as `log_manager::finish_move`.
  [[nodiscard]] rt::task<result<std::uint64_t>> finish_move(topic_id_partition key);
  /// Carries what a leader of this broker proposes to the controller, and the answer back.
  void propose(replica::isr_proposal what) { isr_.propose(std::move(what)); }
  /// The reports for the next heartbeat. Also warns of partitions that have had no leader for long.
  [[nodiscard]] rt::task<std::vector<metadata::replica_report>> collect_reports(
      std::shared_ptr<const metadata::image> image);
  /// Whether a partition has lost its leader since the last call: the controller waits for a report on it.
  [[nodiscard]] bool take_report_due() { return std::exchange(is_report_due_, false); }
  /// Any core may use it.
  [[nodiscard]] replication_throttle& throttle() { return throttle_; }
  rt::task<void> stop() { return isr_.stop(); }

 private:
  rt::task<void> apply_partitions(const metadata::image& image, const metadata::image_changes* changes);
  /// Also retries the postponed removals. A log on a stalled disk is only closed, unless `image` needs its name.
  rt::task<void> remove(const metadata::image& image, std::vector<topic_id_partition> gone);
  /// Whether the log's disk, or the target of its move, is stalled and hasn't failed yet.
  [[nodiscard]] bool touches_stalled_disk(const topic_id_partition& key) const;
  [[nodiscard]] std::vector<topic_id_partition> find_removed(const metadata::image& image,
                                                             const metadata::image_changes* changes);
  void find_unreachable(const metadata::image& image);
  /// False if the replica stays offline.
  rt::task<bool> create_log(const metadata::topic& topic, const metadata::partition& partition);
  /// Doesn't wait for readers that a hung disk blocks.
  rt::task<void> close(topic_id_partition key);
  /// Ends when the replica's last user has left, also if an earlier call has closed it.
  [[nodiscard]] storage::log_manager::disk_task closing_task(const topic_id_partition& key);
  rt::task<void> open(const metadata::image& image, const metadata::topic& topic, const metadata::partition& partition);
  [[nodiscard]] bool is_replica(const metadata::partition& of) const;
  /// Whether an empty log holds all that this replica has ever confirmed, and it counts as having all that is
  /// committed.
  [[nodiscard]] bool is_new(const topic_id_partition& key, const metadata::partition& partition) const;

  void fail_for_good(const error& why);
  void warn_of_leaderless(const metadata::image& image, const std::vector<topic_id_partition>& leaderless);

  rt::world& world_;
  storage::log_manager& logs_;
  surroundings around_;
  created_logs created_;
  isr_changes isr_;
  replication_throttle throttle_;
  storage::async_mutex changing_;
  std::set<topic_id_partition> unreachable_;
  std::set<std::size_t> offline_directories_;
  std::set<topic_id_partition> postponed_;
  std::string postponed_reason_;
  /// Each with the lock that the closing of its replica holds.
  std::map<topic_id_partition, std::shared_ptr<storage::async_mutex>> postponed_removals_;
  std::map<topic_id_partition, directory_id> requested_directories_;
  bool has_failed_ = false;
  bool is_report_due_ = false;
  std::optional<rt::time_point> next_leaderless_warning_;
};

}  // namespace moldau::broker
