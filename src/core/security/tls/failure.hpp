#pragma once

#include <string>
#include <string_view>

#include "core/security/tls/context.hpp"
#include "core/security/tls/handles.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::tls {

/// Explains why the peer's certificate failed verification with OpenSSL's code `reason`.
[[nodiscard]] std::string explain_certificate(int reason, const x509_st* certificate, const context& own,
                                              std::string_view host);

/// Explains the error in this thread's OpenSSL error queue, and empties the queue. The code is `refused` if the error
/// is about certificates or about the choice of protocol, otherwise `network_exception`.
[[nodiscard]] error explain_failure(const context& own);

/// "the server" or "the client".
[[nodiscard]] std::string_view other_side(const context& own);

}  // namespace moldau::security::tls
