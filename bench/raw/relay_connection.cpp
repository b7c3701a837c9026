#include "bench/raw/relay_connection.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "bench/arguments.hpp"
#include "core/bytes/endian.hpp"

namespace moldau::bench {
namespace {

constexpr std::int32_t frame_bytes_max = 100 << 20;
constexpr std::size_t parts_per_send = 256;

void watch(int epoll, int operation, int fd, std::uint32_t events) {
  epoll_event event{.events = events, .data = {.fd = fd}};
  if (::epoll_ctl(epoll, operation, fd, &event) != 0) give_up(std::string("epoll_ctl: ") + std::strerror(errno));
}

}  // namespace

int connect_on_loopback(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  // As in listen_on_loopback.
  constexpr std::string_view congestion = "reno";
  ::setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, congestion.data(), congestion.size());
  const sockaddr_in to{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) {
    give_up(std::string("cannot connect: ") + std::strerror(errno));
  }
  return fd;
}

relay_connection::relay_connection(int fd, int epoll) : fd_(fd), epoll_(epoll) {
  if (fd < 0) give_up(std::string("cannot accept: ") + std::strerror(errno));
  const int on = 1;
  ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  watch(epoll_, EPOLL_CTL_ADD, fd_, EPOLLIN);
}

relay_connection::~relay_connection() {
  ::close(fd_);
}

std::size_t relay_connection::receive_parts(std::span<iovec> parts) {
  msghdr message{.msg_iov = parts.data(), .msg_iovlen = parts.size()};
  const ssize_t received = ::recvmsg(fd_, &message, MSG_DONTWAIT);
  if (received > 0) return static_cast<std::size_t>(received);
  if (received == 0 || errno != EAGAIN) is_closed_ = true;
  return 0;
}

std::size_t relay_connection::receive(mutable_bytes into) {
  iovec part{into.data(), into.size()};
  return receive_parts({&part, 1});
}

std::vector<shared_bytes> relay_connection::receive_frames() {
  std::vector<shared_bytes> frames;
  for (;;) {
    // One call takes the rest of this frame and the length of the next.
    const mutable_bytes rest = frame_.writable().subspan(frame_received_);
    const mutable_bytes length = std::span(next_length_).subspan(length_received_);
    std::array<iovec, 2> parts{{{rest.data(), rest.size()}, {length.data(), length.size()}}};
    const std::size_t received = receive_parts(parts);
    frame_received_ += std::min(received, rest.size());
    if (received < rest.size()) return frames;
    if (!frame_.empty()) frames.push_back(std::exchange(frame_, {}));
    frame_received_ = 0;
    length_received_ += received - rest.size();
    if (length_received_ < next_length_.size()) return frames;
    length_received_ = 0;
    const auto size = bytes::load_be<std::int32_t>(next_length_.data());
    if (size <= 0 || size > frame_bytes_max) give_up("a request has a length of " + std::to_string(size));
    frame_ = shared_bytes::allocate(static_cast<std::size_t>(size));
  }
}

void relay_connection::enqueue(shared_bytes bytes) {
  if (!bytes.empty()) unsent_.push_back(std::move(bytes));
}

void relay_connection::flush() {
  for (bool is_full = false; !unsent_.empty() && !is_full;) {
    std::array<iovec, parts_per_send> parts;
    const std::size_t count = std::min(parts.size(), unsent_.size());
    std::size_t offered = 0;
    for (std::size_t i = 0; i < count; ++i) {
      parts[i] = {unsent_[i].writable().data(), unsent_[i].size()};
      offered += unsent_[i].size();
    }
    const msghdr message{.msg_iov = parts.data(), .msg_iovlen = count};
    const ssize_t outcome = ::sendmsg(fd_, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (outcome < 0 && errno != EAGAIN) is_closed_ = true;
    auto sent = static_cast<std::size_t>(std::max<ssize_t>(outcome, 0));
    is_full = sent < offered;
    for (; sent > 0 && sent >= unsent_.front().size(); unsent_.pop_front()) sent -= unsent_.front().size();
    if (sent > 0) unsent_.front() = unsent_.front().slice(sent, unsent_.front().size() - sent);
  }
  const bool must_wait = !unsent_.empty();
  if (std::exchange(is_waiting_to_send_, must_wait) != must_wait) {
    watch(epoll_, EPOLL_CTL_MOD, fd_, must_wait ? EPOLLIN | EPOLLOUT : EPOLLIN);
  }
}

}  // namespace moldau::bench
