#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/directory_status.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/directories/crawl_detector.hpp"
#include "server/broker/directories/overload_detector.hpp"
#include "server/broker/directories/slow_sync_detector.hpp"
#include "server/broker/wiring/directories.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/metadata/disk_report.hpp"

namespace moldau::storage {
class log_manager;
}

namespace moldau::broker {

class lifecycle;
class node_services;
class partition_roles;

/// The state of a node's log directories. Takes a failed or hung directory offline, or fails the node if it can't be
/// spared. Directories go by their index in `usable`. Lives on core 0.
class directory_health {
 public:
  struct hooks {
    /// Turns a path into the one that clients are told. May be null.
    std::function<std::string(const std::string& path)> full_path;
    /// Whether this node is the quorum's only voter. Called only after the start.
    std::function<bool()> is_only_controller;
    /// A directory has failed. Called at once, also during the start.
    std::function<void(std::size_t directory)> on_failed;
    /// The controller has to hear of a failed directory.
    std::function<void()> on_offline;
    /// A hung disk keeps the node from ending. May be null.
    std::function<void()> on_stop_blocked;
  };

  directory_health(node_services& node, lifecycle& life, const cluster_view& view,
                   const prepared_directories& directories, hooks chosen);

  void start() { watchdog_.start(); }
  void stop() { watchdog_.stop(); }
  /// Call it once the node's `disk_monitor` has started.
  void attach_devices();
  /// Call it before the logs are loaded.
  void attach_logs(storage::log_manager& logs) { logs_ = &logs; }
  /// Call it once every replica has its role. Until then, a hung disk fails the start.
  void attach_roles(partition_roles& roles);
  /// For `manager_options::on_directory_failed`.
  void directory_failed(const std::string& path, const error& why);

  /// `log.dirs` without those whose disks had failed before the start, in the log manager's order; and those.
  [[nodiscard]] const std::vector<std::string>& usable() const { return directories_.usable; }
  [[nodiscard]] const std::vector<std::string>& unusable() const { return directories_.unusable; }
  [[nodiscard]] const std::vector<directory_id>& failed_since_start() const { return failed_; }
  /// Before the start or since.
  [[nodiscard]] std::size_t failed_count() const { return unusable().size() + failed_.size(); }
  /// A log directory as clients are told it.
  [[nodiscard]] std::string full_path(const std::string& path) const {
    return hooks_.full_path ? hooks_.full_path(path) : path;
  }
  /// Whether the metadata says that this log directory gets no new partitions (KIP-1066).
  [[nodiscard]] bool is_cordoned(const directory_id& directory) const;
  /// Call it once the broker serves clients.
  [[nodiscard]] wire::directory_status status(std::size_t directory) const;
  /// A sentence while the node waits for a hung disk that it can't spare; otherwise empty.
  [[nodiscard]] std::string describe_awaited_disk() const;
  /// The disks that don't keep up with their writers, for the controller.
  [[nodiscard]] std::vector<metadata::disk_report> slow_disks() const;
  /// Any core may ask it which directories are stalled.
  [[nodiscard]] const disk_watchdog& watchdog() const { return watchdog_; }

 private:
  /// The size of `usable` for another path.
  [[nodiscard]] std::size_t index_of(const std::string& path) const;
  void disks_checked();
  void check_syncs(std::size_t directory);
  /// A sentence; empty unless acknowledgements are stalled.
  [[nodiscard]] std::string describe_slow_syncs(std::size_t directory) const;
  void check_overload(std::size_t directory);
  /// A sentence; empty unless writers keep waiting for the limit of unsynced bytes.
  [[nodiscard]] std::string describe_overload(std::size_t directory) const;
  void check_crawl(std::size_t directory);
  /// Writes a file, to see whether a crawling disk has recovered.
  rt::task<void> probe(std::size_t directory);
  /// A sentence; empty unless the disk crawls.
  [[nodiscard]] std::string describe_crawl(std::size_t directory) const;
  void disk_hung(const std::string& path, const std::string& why);
  void end_blocked_stop(const std::string& path);
  /// Returns false if the node gives up first.
  rt::task<bool> await_roles();
  rt::task<void> take_offline(std::size_t directory);
  /// Stops the node if it still leads partitions of the failed directory after `log.dir.failure.timeout.ms`.
  rt::task<void> await_new_leaders(std::size_t directory);

  node_services& node_;
  rt::world& world_;
  lifecycle& life_;
  const cluster_view& view_;
  const prepared_directories& directories_;
  hooks hooks_;
  disk_watchdog watchdog_;
  storage::log_manager* logs_ = nullptr;
  partition_roles* roles_ = nullptr;

  std::vector<directory_id> failed_;
  std::vector<slow_sync_detector> slow_syncs_;
  std::vector<overload_detector> overloads_;
  std::vector<crawl_detector> crawls_;
  std::string awaited_directory_;
  std::optional<rt::time_point> blocked_stop_since_;
};

/// `paths`, followed by the metadata log's directory unless it is among them.
[[nodiscard]] std::vector<std::string> with_metadata_directory(std::vector<std::string> paths,
                                                               const config::broker_config& config);

}  // namespace moldau::broker
