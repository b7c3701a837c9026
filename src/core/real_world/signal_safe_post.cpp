#include "core/real_world/signal_safe_post.hpp"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <utility>

#include "core/base/assert.hpp"
#include "core/real_world/core.hpp"
#include "core/real_world/socket.hpp"
#include "core/real_world/unique_fd.hpp"

namespace moldau::real_world {
namespace {

/// Ends when the sending socket is closed, or with the core.
rt::task<void> receive_posts(socket_ptr socket, rt::work work) {
  tcp_connection from(std::move(socket));
  std::array<std::byte, 64> received{};
  while ((co_await from.read_some(received)).value_or(0) > 0) work();
}

}  // namespace

std::move_only_function<void() const> make_signal_safe_post(rt::world& world, rt::work work) {
  auto* const core = dynamic_cast<core_world*>(&world);
  MOLDAU_ASSERT(core != nullptr);
  // Not a pipe, whose write would raise SIGPIPE once the core has gone.
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) return {};
  core->post([core, receiving = unique_fd(ends[0]), work = std::move(work)]() mutable {
    rt::spawn(receive_posts(new socket_state(*core, std::move(receiving), {}), std::move(work)));
  });
  return [sending = unique_fd(ends[1])] {
    const int before = errno;
    // If the socket is full, a run is due anyway.
    static_cast<void>(::send(sending.get(), "!", 1, MSG_NOSIGNAL));
    errno = before;
  };
}

}  // namespace moldau::real_world
