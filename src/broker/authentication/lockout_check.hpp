#pragma once

#include <string_view>

#include "broker/authentication/listener_loader.hpp"
#include "broker/cluster_view.hpp"
#include "broker/request.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// Refuses a listener's next settings if this node or the caller can log in there now, and then couldn't, or would
/// become a user without the right to go on. It can't try tokens, or the caller's certificate.
///
/// Errors: `invalid_config`.
[[nodiscard]] result<void> check_lockout(const cluster_view& view, const peer_info& caller, std::string_view listener,
                                         const loaded_listener& present, const loaded_listener& next);

}  // namespace moldau::broker
