#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "core/security/tls/context.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::tls {

/// The code of a handshake that one side refused: a retry fails too until a setting or a certificate changes. Java's
/// authentication errors are configuration errors as well.
inline constexpr errc refused = errc::invalid_config;

/// TLS over another connection, on that connection's core (call `transport::adopt` before wrapping).
///
///     auto secure = std::make_unique<tls::connection>(world, std::move(socket), context);
///     MOLDAU_CO_TRY(co_await secure->handshake(10'000));
///
/// Writes are encrypted 256 KiB at a time, or less while other connections use up the buffers of buffer_budget.hpp.
/// An idle connection holds none. Certificates are checked against the world's wall clock. Messages
/// speak of "the server" or "the client": the caller adds the address.
///
/// In TLS 1.3 a client's handshake ends before the server has checked its certificate, so the client's first read may
/// fail with `refused` too.
class connection final : public rt::connection {
 public:
  /// `host` is the name or address that a client dialled. It is sent (SNI) and checked against the certificate.
  connection(rt::world& world, std::unique_ptr<rt::connection> inner, std::shared_ptr<const context> with,
             std::string host = {});
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  ~connection() override;

  /// Must succeed before the first read or write. `close` ends it; a failure closes the connection.
  /// Errors: `refused`, `network_exception`, `timed_out`, `closed`.
  [[nodiscard]] rt::task<result<void>> handshake(std::int64_t timeout_ms);

  /// The subject of the peer's verified certificate in RFC 2253 form, as Java prints it; nothing if it sent none.
  [[nodiscard]] std::optional<std::string> peer_name() const;
  /// The certificates that a client has sent, in DER, its own first.
  [[nodiscard]] std::vector<std::string> peer_certificates() const;
  /// Java's names: "TLSv1.3" and "TLS_AES_128_GCM_SHA256".
  [[nodiscard]] std::string protocol() const;
  [[nodiscard]] std::string cipher_suite() const;

  void close() override;
  /// Counts encrypted bytes.
  [[nodiscard]] std::uint64_t arrived_bytes() const override;
  [[nodiscard]] rt::endpoint local() const override;
  [[nodiscard]] rt::endpoint remote() const override;

 protected:
  void start_read(mutable_bytes into, rt::completion<result<std::size_t>>& done) override;
  void start_write(std::vector<rt::chunk>& chunks, rt::completion<result<void>>& done) override;

 private:
  class session;
  /// Shared with the read and the write under way, which may outlive this object.
  std::shared_ptr<session> session_;
};

}  // namespace moldau::security::tls
