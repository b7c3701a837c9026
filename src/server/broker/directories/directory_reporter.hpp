#pragma once

#include <vector>

#include "core/rt/task.hpp"
#include "server/metadata/changes.hpp"

namespace moldau::wire::protocol {
struct assign_replicas_to_dirs_request;
}  // namespace moldau::wire::protocol

namespace moldau::broker {

class control_plane;
class lifecycle;

/// Tells the controller which directory each log is in, where the metadata doesn't know (KIP-858). Lives on core 0.
class directory_reporter {
 public:
  directory_reporter(control_plane& node, lifecycle& life) : node_(node), life_(life) {}

  /// Reports the partitions that `changes` names, or all if it is null. It doesn't wait for the controller, and does
  /// nothing before the broker has opened its logs.
  void report(const metadata::image_changes* changes);

 private:
  rt::task<void> send(std::vector<wire::protocol::assign_replicas_to_dirs_request> requests);

  control_plane& node_;
  lifecycle& life_;
  bool is_retry_due_ = false;
};

}  // namespace moldau::broker
