#include "core/real_world/transport.hpp"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>
#include <utility>

#include "core/real_world/core.hpp"
#include "core/real_world/listener.hpp"
#include "core/real_world/resolver.hpp"
#include "core/real_world/socket.hpp"
#include "core/real_world/system_error.hpp"

namespace moldau::real_world {

namespace asio = boost::asio;

namespace {

class tcp_transport final : public rt::transport {
 public:
  explicit tcp_transport(core_world& home) : home_(home), resolver_(home) {}

  result<std::unique_ptr<rt::listener>> listen(const rt::endpoint& at, const rt::socket_buffers& buffers) override {
    return listen_at(home_, at, buffers);
  }
  rt::task<result<std::unique_ptr<rt::connection>>> connect(rt::endpoint to, std::int64_t timeout_ms,
                                                            rt::socket_buffers buffers) override;
  rt::task<result<std::vector<std::string>>> resolve(std::string host, std::int64_t timeout_ms) override;
  std::unique_ptr<rt::connection> adopt(std::unique_ptr<rt::connection> from_other_core) override;

 private:
  rt::task<result<std::vector<tcp_address>>> look_up(const rt::endpoint& name, rt::time_point deadline);
  rt::task<result<std::unique_ptr<rt::connection>>> connect_to(tcp_address address, rt::time_point deadline,
                                                               rt::socket_buffers buffers);

  core_world& home_;
  resolver resolver_;
};

rt::task<result<std::vector<tcp_address>>> tcp_transport::look_up(const rt::endpoint& name, rt::time_point deadline) {
  boost::system::error_code not_numeric;
  const auto literal = asio::ip::make_address(name.host, not_numeric);
  if (!not_numeric) co_return std::vector<tcp_address>{{literal, name.port}};

  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await resolver_.resolve(name.host, deadline));
  std::vector<tcp_address> addresses;
  for (const std::string& each : found) {
    const auto address = asio::ip::make_address(each, not_numeric);
    if (!not_numeric) addresses.emplace_back(address, name.port);
  }
  co_return addresses;
}

rt::task<result<std::unique_ptr<rt::connection>>> tcp_transport::connect_to(tcp_address address,
                                                                            rt::time_point deadline,
                                                                            rt::socket_buffers buffers) {
  const std::string name = to_endpoint(address).to_string();
  unique_fd fd(::socket(address.protocol().family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP));
  if (!fd) co_return socket_error("connect to", name, errno);
  const int on = 1;
  ::setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(fd.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  forgo_pacing(fd.get(), address);
  // Before connecting, or the window that the handshake agrees on wouldn't know
  // of it.
  if (buffers.send_bytes >= 0) {
    ::setsockopt(fd.get(), SOL_SOCKET, SO_SNDBUF, &buffers.send_bytes, sizeof buffers.send_bytes);
  }
  if (buffers.receive_bytes >= 0) {
    ::setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &buffers.receive_bytes, sizeof buffers.receive_bytes);
  }
  const bool connected = ::connect(fd.get(), address.data(), static_cast<socklen_t>(address.size())) == 0;
  if (!connected && errno != EINPROGRESS) co_return socket_error("connect to", name, errno);
  const socket_ptr socket(new socket_state(home_, std::move(fd), address));
  if (!connected) {
    rt::completion<int> writable;
    socket->wait_writable(writable);
    const auto limit = home_.post_at(deadline, [&] { socket->close(); });
    int number = co_await writable;
    if (socket->is_closed()) co_return fail(errc::timed_out, fmt::format("cannot connect to {} in time", name));
    auto size = static_cast<socklen_t>(sizeof number);
    if (number == 0) ::getsockopt(socket->descriptor(), SOL_SOCKET, SO_ERROR, &number, &size);
    if (number != 0) co_return socket_error("connect to", name, number);
  }
  co_return std::make_unique<tcp_connection>(socket);
}

rt::task<result<std::unique_ptr<rt::connection>>> tcp_transport::connect(rt::endpoint to, std::int64_t timeout_ms,
                                                                         rt::socket_buffers buffers) {
  const rt::time_point deadline = home_.now() + std::chrono::milliseconds(timeout_ms);
  MOLDAU_CO_TRY_ASSIGN(const auto addresses, co_await look_up(to, deadline));
  error last{errc::network_exception, fmt::format("cannot resolve {}: it has no address", to.host)};
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    // A share of what is left for each address, so that a silent first one leaves time for the second.
    const rt::duration share = (deadline - home_.now()) / static_cast<std::int64_t>(addresses.size() - i);
    auto made = co_await connect_to(addresses[i], home_.now() + share, buffers);
    if (made) co_return std::move(made);
    last = std::move(made).error();
  }
  co_return std::unexpected(std::move(last));
}

rt::task<result<std::vector<std::string>>> tcp_transport::resolve(std::string host, std::int64_t timeout_ms) {
  const rt::endpoint name{.host = std::move(host), .port = 0};
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await look_up(name, home_.now() + std::chrono::milliseconds(timeout_ms)));
  std::vector<std::string> out;
  for (const tcp_address& each : found) out.push_back(to_endpoint(each).host);
  co_return out;
}

std::unique_ptr<rt::connection> tcp_transport::adopt(std::unique_ptr<rt::connection> from_other_core) {
  auto* connection = dynamic_cast<tcp_connection*>(from_other_core.get());
  MOLDAU_ASSERT(connection != nullptr);
  const tcp_address remote = connection->socket().remote();
  return std::make_unique<tcp_connection>(new socket_state(home_, connection->socket().release(), remote));
}

}  // namespace

std::unique_ptr<rt::transport> make_transport(core_world& home) {
  return std::make_unique<tcp_transport>(home);
}

}  // namespace moldau::real_world
