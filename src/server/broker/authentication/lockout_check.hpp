#pragma once

#include <string_view>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/authentication/login_trial.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class control_plane;

/// A change of one listener's settings, and the client that asks for it.
struct listener_change {
  std::string_view listener;
  const loaded_listener& present;
  const loaded_listener& next;
  const peer_info& caller;
  const client_credentials& credentials;
};

/// Refuses the change if this node, another node or the caller can log in now, and then couldn't, or would become a
/// user without the right to go on. It can't tell which authorities the caller trusts. Call it on core 0.
///
/// Errors: `invalid_config`.
[[nodiscard]] rt::task<result<void>> check_lockout(control_plane& node, listener_change change);

/// The same check for files that were replaced, where there is no caller. It passes while the node starts or stops.
[[nodiscard]] rt::task<result<void>> check_changed_files(control_plane& node, std::string_view listener,
                                                         const loaded_listener& present, const loaded_listener& next);

}  // namespace moldau::broker
