#include "../socket_stream.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <thread>

#include "core/real_world/posix_file_system.hpp"
#include "core/security/tls/handles.hpp"
#include "testing/certificates/certificates.hpp"

namespace moldau::connectors::mqtt {
namespace {

namespace tls = security::tls;

/// Takes one connection, and resets it after the handshake.
void shake_hands_and_reset(int listener, const tls::context& with) {
  const real_world::unique_fd socket(::accept(listener, nullptr, nullptr));
  const tls::handle<SSL, SSL_free> session(SSL_new(with.native()));
  SSL_set_fd(session.get(), socket.get());
  SSL_set_verify(session.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  EXPECT_NE(SSL_accept(session.get()), 1);
  const linger reset{.l_onoff = 1, .l_linger = 0};
  setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
}

// With TLS 1.3, the client's handshake has ended before the server looks at its certificate.
TEST(SocketStream, AWriteAfterAResetReportsTheServersRefusal) {
  const auto authority = moldau::testing::make_authority();
  const auto server =
      moldau::testing::issue(authority, {.subject = {{"CN", "server"}}, .alternative_names = "IP:127.0.0.1"});
  real_world::posix_file_system files;
  const auto servers_context =
      tls::context::load(files, {.key_pem = server.key, .certificate_pem = server.certificate}, tls::side::server);
  client_options options;
  options.tls = tls::context::load(files, {.truststore_pem = authority.certificate}, tls::side::client).value();

  const real_world::unique_fd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  ASSERT_EQ(::bind(listener.get(), generic, size), 0);
  ASSERT_EQ(::listen(listener.get(), 1), 0);
  ASSERT_EQ(::getsockname(listener.get(), generic, &size), 0);

  socket_stream stream(options, [] { return false; });
  {
    const std::jthread serving([&] { shake_hands_and_reset(listener.get(), *servers_context.value()); });
    ASSERT_TRUE(
        stream.connect({.host = "127.0.0.1", .port = std::to_string(ntohs(address.sin_port)), .uses_tls = true}));
  }
  result<void> written;
  while (written) written = stream.write("CONNECT");
  EXPECT_FALSE(written.error().retriable());
  EXPECT_THAT(written.error().message, ::testing::HasSubstr("none is set (mqtt.ssl.key.store.path)"));
}

}  // namespace
}  // namespace moldau::connectors::mqtt
