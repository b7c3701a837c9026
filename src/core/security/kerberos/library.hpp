#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/security/kerberos/settings.hpp"
#include "moldau/core/result.hpp"

/// MIT's Kerberos library, which is loaded at the first call. It reads files and talks to the KDC by itself, without a
/// `world`, so calls block unless they say otherwise: run them on a `call_queue`.
///
/// Errors: `network_exception` if no KDC responds, `invalid_config` if the library is missing, and otherwise
/// `sasl_authentication_failed`. Messages quote the library and hold no secret.
namespace moldau::security::kerberos {

/// A ticket-granting ticket in a cache in memory, which also collects the service tickets. Any thread may use it.
struct ticket {
  virtual ~ticket() = default;
  std::string cache_name;
  /// Milliseconds since 1970.
  std::int64_t expires_at_ms = 0;
  /// The service tickets of the user's cache, if it has any. They may be for a broker's old key, so they serve only
  /// while the KDC is down.
  std::shared_ptr<const ticket> cached_services;
};

/// Copies the ticket of the user's cache, renews `earlier` (which may be null), or logs in with the keytab. The user's
/// cache is never written.
[[nodiscard]] result<std::shared_ptr<const ticket>> obtain_ticket(const settings& of, const ticket* earlier);

/// One side of a GSS-API security context, for one thread at a time.
class security_context {
 public:
  virtual ~security_context() = default;

  /// Takes the server's reply and checks it. Only for a client.
  [[nodiscard]] virtual result<void> verify_server(std::string_view reply) = 0;
  /// Sign a message, and check a signed one. They don't block.
  [[nodiscard]] virtual result<std::string> wrap(std::string_view message) = 0;
  [[nodiscard]] virtual result<std::string> unwrap(std::string_view token) = 0;
};

struct opened_context {
  std::shared_ptr<security_context> context;
  /// For the other side. A server's is empty if the client doesn't ask for mutual authentication.
  std::string token;
  /// On a server, the client's full name: "alice@EXAMPLE.COM".
  std::string client_principal = {};
};

/// Begins a login at `service`/`host`. It asks the KDC for that service's ticket unless `with` has one.
[[nodiscard]] result<opened_context> initiate(const ticket& with, const std::string& service, const std::string& host);

/// Checks a client's first token. It reads the keytab each time, and never asks the KDC.
[[nodiscard]] result<opened_context> accept(const settings& service, std::string_view token);

/// Checks that the keytab has a key of the principal, and returns the default realm: that of krb5.conf, or else the
/// principal's. It doesn't ask the KDC.
[[nodiscard]] result<std::string> check_service(const settings& service);

}  // namespace moldau::security::kerberos
