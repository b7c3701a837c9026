#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::sasl {

/// The client's side of one authentication. The caller carries the messages in SaslAuthenticate requests:
///
///     const auto exchange = login->start(host);
///     std::string received;
///     while (true) {
///       MOLDAU_CO_TRY_ASSIGN(const auto message, co_await exchange->step(std::move(received)));
///       if (!message) break;
///       MOLDAU_CO_TRY_ASSIGN(received, co_await authenticate(*message));
///     }
class client_exchange {
 public:
  virtual ~client_exchange() = default;

  /// Takes the server's last message (empty at first). Returns the next message to send, or nothing once the exchange
  /// has succeeded. It may wait for a worker or a token, so the exchange must outlive the call.
  ///
  /// Errors: `sasl_authentication_failed` (a retry won't help), `network_exception` or `timed_out` (the token
  /// endpoint or the KDC), `invalid_config` (no Kerberos library), `closed`. No message holds a secret.
  [[nodiscard]] virtual rt::task<result<std::optional<std::string>>> step(std::string received) = 0;
};

/// A client's credentials, with what its connections share: the salted password, the token or the tickets.
/// It belongs to one core. Exchanges may outlive it.
class login {
 public:
  /// Errors: those of `check`.
  [[nodiscard]] static result<std::shared_ptr<login>> create(rt::world& home, client_settings settings);
  virtual ~login() = default;

  [[nodiscard]] virtual sasl::mechanism mechanism() const = 0;
  /// Begins an authentication or a re-authentication. Only Kerberos needs the server's host name.
  [[nodiscard]] virtual std::unique_ptr<client_exchange> start(std::string_view host = {}) = 0;
  /// Ends all waits for a token or a ticket with `errc::closed`, so that a shutdown needn't wait for their server.
  virtual void close() = 0;
};

}  // namespace moldau::security::sasl
