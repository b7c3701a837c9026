#pragma once

#include <cstddef>
#include <optional>

#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/wiring/disk_monitor.hpp"

namespace moldau::broker {

class control_plane;
class lifecycle;

/// Places new replicas by free space, and makes room when a disk runs low. Lives on core 0.
class directory_space {
 public:
  /// Call it once the directories are prepared.
  directory_space(control_plane& node, lifecycle& life);

  /// The log directories come first in it, so they have the log manager's indexes.
  [[nodiscard]] disk_monitor& monitor() { return monitor_; }
  /// Whether new replicas should go to a directory that has much more room.
  [[nodiscard]] bool is_short_of_space(const directory_id& directory) const;

 private:
  /// Of those that may get new replicas.
  [[nodiscard]] std::optional<std::size_t> roomiest_directory() const;
  void space_is_low();
  rt::task<void> make_room();
  /// Moves a new replica that waits for space to a directory that has some.
  rt::task<void> relocate_paused_copy();

  control_plane& node_;
  lifecycle& life_;
  disk_monitor monitor_;
  bool is_making_room_ = false;
};

}  // namespace moldau::broker
