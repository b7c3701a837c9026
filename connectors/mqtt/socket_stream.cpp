#include "socket_stream.hpp"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <new>
#include <system_error>
#include <utility>

#include "core/security/tls/failure.hpp"
#include "core/security/tls/server_name.hpp"

namespace moldau::connectors::mqtt {
namespace {

constexpr std::size_t chunk_bytes = 65'536;
constexpr std::chrono::milliseconds cancel_check_interval{100};
constexpr std::chrono::milliseconds finish_timeout{500};

std::unexpected<error> socket_error(int number) {
  return connect::retriable(std::generic_category().message(number));
}

/// Names this connector's setting instead of the Kafka client's.
std::unexpected<error> tls_error(const client_options& options) {
  constexpr std::string_view kafka_key = "ssl.keystore.location";
  error why = security::tls::explain_failure(*options.tls);
  if (const std::size_t at = why.message.find(kafka_key); at != std::string::npos) {
    why.message.replace(at, kafka_key.size(), "mqtt.ssl.key.store.path");
  }
  return std::unexpected(std::move(why));
}

}  // namespace

void socket_stream::free_tls::operator()(ssl_st* tls) const {
  SSL_free(tls);
}

socket_stream::socket_stream(const client_options& options, std::function<bool()> is_cancelled)
    : options_(options), is_cancelled_(std::move(is_cancelled)) {}

result<bool> socket_stream::wait(short events, clock::time_point deadline) {
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - clock::now());
    pollfd watched{.fd = socket_.get(), .events = events, .revents = 0};
    const int ready = poll(&watched, 1, static_cast<int>(std::clamp(left, {}, cancel_check_interval).count()));
    if (ready > 0) return true;
    if (ready < 0 && errno != EINTR) return socket_error(errno);
    if (clock::now() >= deadline || is_cancelled_()) return false;
  }
}

result<void> socket_stream::connect(const server_address& server) {
  MOLDAU_TRY(connect_socket(server));
  const int on = 1;
  setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  // Notices a dead server even if MQTT's keep-alive is off.
  setsockopt(socket_.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  return server.uses_tls ? shake_hands(server.host) : result<void>();
}

result<void> socket_stream::connect_socket(const server_address& server) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(server.host.c_str(), server.port.c_str(), &hints, &found); code != 0) {
    return connect::retriable(gai_strerror(code));
  }
  const security::tls::handle<addrinfo, freeaddrinfo> addresses(found);
  int failure = 0;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    socket_ = real_world::unique_fd(::socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    failure = socket_.get() >= 0 && ::connect(socket_.get(), at->ai_addr, at->ai_addrlen) == 0 ? 0 : errno;
    if (failure == EINPROGRESS) {
      MOLDAU_TRY_ASSIGN(const bool is_ready, wait(POLLOUT, clock::now() + options_.timeout));
      socklen_t size = sizeof failure;
      if (!is_ready || getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &failure, &size) != 0) failure = ETIMEDOUT;
    }
    if (failure == 0) return {};
  }
  return socket_error(failure);
}

result<void> socket_stream::shake_hands(const std::string& host) {
  tls_.reset(SSL_new(options_.tls->native()));
  if (!tls_) throw std::bad_alloc();
  SSL* const tls = tls_.get();
  // Buffers instead of the socket, whose writes would raise SIGPIPE.
  SSL_set_bio(tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  security::tls::send_server_name(*tls, host);
  if (!security::tls::require_server_name(*tls, host)) {
    return connect::fatal("no certificate can be checked against this host name");
  }
  const clock::time_point deadline = clock::now() + options_.timeout;
  while (true) {
    ERR_clear_error();
    const int outcome = SSL_connect(tls);
    if (outcome != 1 && SSL_get_error(tls, outcome) != SSL_ERROR_WANT_READ) {
      const long verdict = SSL_get_verify_result(tls);
      if (verdict == X509_V_OK) return tls_error(options_);
      ERR_clear_error();
      return connect::fatal("its certificate is refused: " + std::string(X509_verify_cert_error_string(verdict)) +
                            ". Check mqtt.ssl.trust.store.path and the host name");
    }
    MOLDAU_TRY(send_encrypted());
    if (outcome == 1) return {};
    MOLDAU_TRY_ASSIGN(const bool has_arrived, receive_encrypted(deadline));
    if (!has_arrived) return connect::retriable("the TLS handshake timed out");
  }
}

result<void> socket_stream::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(sent));
      continue;
    }
    if (errno != EAGAIN && errno != EINTR) return socket_error(errno);
    MOLDAU_TRY_ASSIGN(const bool is_ready, wait(POLLOUT, clock::now() + options_.timeout));
    if (!is_ready) return connect::retriable("it has stopped reading");
  }
  return {};
}

result<void> socket_stream::receive(std::string& into, clock::time_point deadline) {
  std::array<char, chunk_bytes> buffer;
  while (true) {
    MOLDAU_TRY_ASSIGN(const bool is_ready, wait(POLLIN, deadline));
    if (!is_ready) return {};
    const ssize_t size = recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (size == 0) return connect::retriable("it closed the connection");
    if (size > 0) {
      into.append(buffer.data(), static_cast<std::size_t>(size));
      return {};
    }
    if (errno != EAGAIN && errno != EINTR) return socket_error(errno);
  }
}

result<void> socket_stream::send_encrypted() {
  BIO* const buffer = SSL_get_wbio(tls_.get());
  std::string bytes(BIO_ctrl_pending(buffer), '\0');
  if (!bytes.empty()) BIO_read(buffer, bytes.data(), static_cast<int>(bytes.size()));
  return send(bytes);
}

result<bool> socket_stream::receive_encrypted(clock::time_point deadline) {
  std::string bytes;
  MOLDAU_TRY(receive(bytes, deadline));
  if (bytes.empty()) return false;
  if (BIO_write(SSL_get_rbio(tls_.get()), bytes.data(), static_cast<int>(bytes.size())) <= 0) throw std::bad_alloc();
  return true;
}

result<void> socket_stream::write(std::string_view bytes) {
  if (!tls_) return send(bytes);
  while (!bytes.empty()) {
    std::size_t taken = 0;
    ERR_clear_error();
    if (SSL_write_ex(tls_.get(), bytes.data(), std::min(bytes.size(), chunk_bytes), &taken) != 1) {
      return tls_error(options_);
    }
    bytes.remove_prefix(taken);
    if (const result<void> sent = send_encrypted(); !sent) {
      // With TLS 1.3, a server refuses our certificate after our handshake has ended. Its alert may be still unread.
      std::string ignored;
      const result<void> alert = read(ignored, clock::now());
      return !alert && !alert.error().retriable() ? alert : sent;
    }
  }
  return {};
}

result<void> socket_stream::read(std::string& into, clock::time_point deadline) {
  if (!tls_) return receive(into, deadline);
  std::array<char, chunk_bytes> buffer;
  while (true) {
    std::size_t size = 0;
    ERR_clear_error();
    if (SSL_read_ex(tls_.get(), buffer.data(), buffer.size(), &size) == 1) {
      into.append(buffer.data(), size);
      return {};
    }
    const int why = SSL_get_error(tls_.get(), 0);
    if (why == SSL_ERROR_ZERO_RETURN) return connect::retriable("it closed the connection");
    if (why != SSL_ERROR_WANT_READ) return tls_error(options_);
    MOLDAU_TRY_ASSIGN(const bool has_arrived, receive_encrypted(deadline));
    if (!has_arrived) return {};
  }
}

void socket_stream::finish() {
  is_cancelled_ = [] { return false; };
  const clock::time_point deadline = clock::now() + finish_timeout;
  std::string ignored;
  while (clock::now() < deadline && receive(ignored, deadline)) ignored.clear();
}

}  // namespace moldau::connectors::mqtt
