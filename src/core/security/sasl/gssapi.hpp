#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/security/kerberos/call_queue.hpp"
#include "core/security/kerberos/settings.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/sasl/server.hpp"

/// SASL's mechanism for Kerberos (RFC 4752). As in Kafka, it only authenticates: encryption is left to TLS.
///
///     client: its ticket      server: its proof      (these two only with mutual authentication)
///     client: empty           server: the security layers that it offers, signed
///     client: its choice, signed
namespace moldau::security::sasl {

[[nodiscard]] std::shared_ptr<login> make_gssapi_login(rt::world& home, kerberos::settings settings);

/// A listener's Kerberos identity. All cores share it.
struct gssapi_service {
  kerberos::settings identity;
  std::string default_realm;
  /// Turns a client's principal into a user name, or says why it has none.
  std::function<result<std::string>(std::string_view principal)> user_of;
  kerberos::call_queue calls{4};
};
[[nodiscard]] std::unique_ptr<server_exchange> make_gssapi_server(rt::world& home,
                                                                  std::shared_ptr<gssapi_service> service);

}  // namespace moldau::security::sasl
