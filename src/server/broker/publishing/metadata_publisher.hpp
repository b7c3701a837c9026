#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/cluster_view.hpp"

namespace moldau::metadata {
struct image_changes;
struct image_update;
}  // namespace moldau::metadata
namespace moldau::storage {
class log_manager;
struct manager_options;
}  // namespace moldau::storage

namespace moldau::broker {

class lifecycle;
class metadata_recorder;
class metadata_service;
class node_services;
class partition_roles;

/// Turns each image of the metadata into the node's view, and gives that view to every core.
///
/// It never waits for a data disk. A core that adopts a view gives up the leaderships that the view has taken away.
/// Work on logs follows in `partition_roles`. Lives on core 0.
class metadata_publisher {
 public:
  struct hooks {
    /// Called before the cores get a view.
    std::function<void()> on_image;
    /// The same, if the broker's dynamic properties have changed.
    std::function<rt::task<void>()> on_broker_config;
    /// The log manager's options for the present view.
    std::function<storage::manager_options()> manager_options;
  };

  metadata_publisher(node_services& node, lifecycle& life, std::shared_ptr<const config::broker_config> config,
                     hooks chosen);

  /// Gives the cores the empty image. Call it before `apply`. `recorder` is null unless the node is a broker.
  rt::task<void> start(metadata_service& metadata, metadata_recorder* recorder);
  /// Returns when every core has the image. Calls don't overlap.
  rt::task<void> apply(metadata::image_update update);
  /// Starts the work on every replica, and passes later changes on. `loaded_with` is the view from before the logs
  /// were loaded. Errors: as `check_tiering`, and as `lifecycle::check_waiting`.
  [[nodiscard]] rt::task<result<void>> attach(storage::log_manager& logs, partition_roles& roles,
                                              cluster_view loaded_with);

  /// The newest view. It may still be on its way to the cores.
  [[nodiscard]] const cluster_view& view() const { return view_; }
  /// The last metadata offset of the image that every core has.
  [[nodiscard]] offset published_offset() const { return published_offset_; }
  /// Whether every core has all changes that were committed before `since`. It waits a few seconds at most for proof.
  [[nodiscard]] rt::task<bool> confirm_current(rt::time_point since);

  /// Errors: the cluster has remote segments, and this broker has no tiered storage.
  [[nodiscard]] result<void> check_tiering() const;
  void note_acls_loaded() { are_acls_loaded_ = true; }

  // Any core may call these; `node_services` explains them.
  [[nodiscard]] bool are_acls_loaded() const { return are_acls_loaded_; }
  [[nodiscard]] std::int16_t kraft_version() const { return kraft_version_.load(std::memory_order_relaxed); }

 private:
  rt::task<void> record(const metadata::image_update& update);
  /// Makes the view's authorizer and quotas match its image.
  void update_access();
  void update_broker_config();
  rt::task<void> update_log_options(const metadata::image_changes& changes, bool are_defaults_new);
  rt::task<void> publish(const metadata::image_changes& changes);

  node_services& node_;
  lifecycle& life_;
  hooks hooks_;
  metadata_service* metadata_ = nullptr;
  metadata_recorder* recorder_ = nullptr;
  /// Both are null until `attach`.
  storage::log_manager* logs_ = nullptr;
  partition_roles* roles_ = nullptr;

  cluster_view view_;
  offset published_offset_ = no_offset;
  bool is_applying_ = false;
  /// The cores have all changes that were committed before this time.
  rt::time_point current_at_ = rt::time_point::min();
  std::atomic<bool> are_acls_loaded_ = false;
  std::atomic<std::int16_t> kraft_version_ = 0;
};

}  // namespace moldau::broker
