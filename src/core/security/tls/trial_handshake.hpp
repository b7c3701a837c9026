#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/security/tls/context.hpp"
#include "moldau/core/result.hpp"

/// These return the subject of the client's certificate, if the server would verify one. Errors: `invalid_config`.
namespace moldau::security::tls {

/// Runs a handshake between the two in memory, without a check of the host name.
[[nodiscard]] result<std::optional<std::string>> try_handshake(const context& client, const context& server);

/// Checks the result of `connection::peer_certificates` as a handshake with `server` would.
[[nodiscard]] result<std::optional<std::string>> try_client_certificates(const context& server,
                                                                         const std::vector<std::string>& chain,
                                                                         std::int64_t now_ms);

}  // namespace moldau::security::tls
