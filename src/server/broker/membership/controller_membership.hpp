#pragma once

#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class control_plane;
class lifecycle;

/// Keeps this node's controller registered with the active controller.
class controller_membership {
 public:
  /// `directory` is the id of the metadata log's directory.
  controller_membership(control_plane& node, lifecycle& life, directory_id directory)
      : node_(node), life_(life), directory_(directory) {}

  /// Registers the controller, and again whenever it is unregistered. Returns when the node gives up.
  rt::task<void> keep_registered();
  /// Waits until the first registration request has ended, or none is needed. Until then, the active controller checks
  /// requests against the features of this node's previous run. Errors: the start must end.
  rt::task<result<void>> await_registration();

 private:
  [[nodiscard]] bool is_registered() const;
  [[nodiscard]] bool needs_registration() const;

  control_plane& node_;
  lifecycle& life_;
  directory_id directory_;
  bool has_tried_ = false;
};

}  // namespace moldau::broker
