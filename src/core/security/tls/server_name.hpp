#pragma once

#include <string_view>

struct ssl_st;

namespace moldau::security::tls {

/// Names the server in a client's handshake (SNI), unless `host` is an address or empty.
void send_server_name(ssl_st& tls, std::string_view host);

/// Makes the handshake fail unless the server's certificate is for `host`, a name or an address. Returns false if no
/// certificate can be checked against `host`; the caller must not connect then.
[[nodiscard]] bool require_server_name(ssl_st& tls, std::string_view host);

}  // namespace moldau::security::tls
