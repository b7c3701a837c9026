#pragma once

#include "moldau/core/ids.hpp"
#include "rt/task.hpp"

namespace moldau::broker {

class control_plane;
class lifecycle;

/// Registers this node's controller, and again whenever it is unregistered. Returns when the node gives up.
/// `directory` is the id of the metadata log's directory.
rt::task<void> keep_controller_registered(control_plane& node, lifecycle& life, directory_id directory);

}  // namespace moldau::broker
