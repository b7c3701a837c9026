#pragma once

#include "moldau/core/result.hpp"
#include "security/tls/context.hpp"

namespace moldau::security::tls {

/// Runs a handshake between the two in memory, without a check of the host name. Errors: `invalid_config`.
[[nodiscard]] result<void> try_handshake(const context& client, const context& server);

}  // namespace moldau::security::tls
