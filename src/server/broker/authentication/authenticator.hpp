#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/broker/request.hpp"

namespace moldau::security::tls {
class connection;
}
namespace moldau::security::sasl {
class server_exchange;
struct accepted;
struct refused;
}  // namespace moldau::security::sasl

namespace moldau::broker {

struct client_credentials;
class connection;
struct mechanism_settings;
struct secure_listener;
class shard;

/// Guards one connection of a listener with TLS or SASL: it sets the principal, and lets requests through to the shard
/// only during an authenticated session. Lives on the connection's core, and outlives its `run`.
///
///     TLS handshake -> [ApiVersions] -> SaslHandshake -> SaslAuthenticate ... -> other requests
///
/// After a SaslHandshake of version 0 the messages come as bare frames. A session with a lifetime is renewed by another
/// SaslHandshake (KIP-368), for the same user and mechanism.
class authenticator {
 public:
  /// Null for a PLAINTEXT listener. Wraps `socket` in TLS if the listener asks for it.
  [[nodiscard]] static std::unique_ptr<authenticator> guard(shard& at, std::string_view listener,
                                                            std::unique_ptr<rt::connection>& socket);
  authenticator(shard& at, std::shared_ptr<const secure_listener> listener);
  ~authenticator();

  /// Starts the time limit and runs the TLS handshake. Returns whether requests may be read.
  [[nodiscard]] rt::task<bool> open(connection& owner, peer_info& peer);
  [[nodiscard]] rt::task<answer> handle(request& what);

  /// Whether the first authentication is still to come, or the connection has been refused.
  [[nodiscard]] bool is_anonymous() const { return !is_authenticated_; }
  /// For a frame of an anonymous connection. Logs a refusal.
  [[nodiscard]] bool admits_frame(std::size_t size_bytes);
  /// Whether the next frame is a SASL message without a request header.
  [[nodiscard]] bool expects_bare_message() const { return exchange_ != nullptr && is_bare_; }
  /// Those of the last login, for a test of changed settings.
  [[nodiscard]] client_credentials credentials() const;

 private:
  rt::task<bool> open_tls();
  rt::task<answer> handshake(request& what);
  rt::task<answer> authenticate(request& what);
  rt::task<answer> reject(const request& what);
  [[nodiscard]] std::unique_ptr<security::sasl::server_exchange> start_exchange();
  /// Returns the session's lifetime, or 0 if it has no end.
  std::int64_t begin_session(const security::sasl::accepted& login);
  [[nodiscard]] answer reply(const request& to, std::string_view message, std::int64_t lifetime_ms);
  rt::task<answer> refuse(const request& to, security::sasl::refused why);
  /// No further request is served. `user` is the existing user that the client claimed to be, if any.
  void note_failure(std::string_view cause, std::string_view user = {});
  /// Waits `connection.failed.authentication.delay.ms`, and has the connection closed after the next response.
  rt::task<void> close_after_response();

  shard& shard_;
  std::shared_ptr<const secure_listener> listener_;
  security::tls::connection* tls_ = nullptr;
  connection* owner_ = nullptr;
  peer_info* peer_ = nullptr;
  std::unique_ptr<rt::timer> time_limit_;

  /// Points into `listener_`.
  const mechanism_settings* chosen_ = nullptr;
  /// Set from a SaslHandshake to the end of its exchange.
  std::unique_ptr<security::sasl::server_exchange> exchange_;
  /// The last login's token, or its password if the listener's settings have it.
  std::string secret_;
  std::optional<rt::time_point> session_end_;
  bool is_bare_ = false;
  bool is_authenticated_ = false;
  bool has_failed_ = false;
};

}  // namespace moldau::broker
