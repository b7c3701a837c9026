#include "core/real_world/socket.hpp"

#include <fmt/format.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>
#include <utility>

#include "core/real_world/core.hpp"
#include "core/real_world/posix_file.hpp"
#include "core/real_world/system_error.hpp"

namespace moldau::real_world {

namespace asio = boost::asio;

namespace {

/// What one connection may move before the loop has its turn: others wait meanwhile, and so do the cores that want to
/// know something of this one's partitions. A call counts as so many bytes at least, for what is asked and answered has
/// its price too.
constexpr std::uint64_t turn_bytes_max = 512ULL << 10U;
constexpr std::uint64_t call_bytes_min = 32ULL << 10U;
/// So few last bytes of an answer don't wait for a turn of their own, and their reader isn't woken for them alone.
constexpr std::uint64_t few_bytes = 4096;
/// Without sendfile, the part of a piece that the socket doesn't take is read again.
constexpr std::uint64_t copied_piece_bytes = 64ULL << 10U;
/// Below IOV_MAX; more than a response has pieces, as a rule.
constexpr std::size_t max_vectors = 128;

std::uint64_t size_of(const rt::chunk& piece) {
  const auto* memory = std::get_if<shared_bytes>(&piece);
  return memory != nullptr ? memory->size() : std::get<rt::file_range>(piece).size_bytes;
}

}  // namespace

rt::endpoint to_endpoint(const tcp_address& address) {
  asio::ip::address ip = address.address();
  if (ip.is_v6() && ip.to_v6().is_v4_mapped()) ip = asio::ip::make_address_v4(asio::ip::v4_mapped, ip.to_v6());
  return {.host = ip.to_string(), .port = address.port()};
}

void forgo_pacing(int fd, const tcp_address& remote) {
  const asio::ip::address host = remote.address();
  const bool local = host.is_v6() && host.to_v6().is_v4_mapped()
                         ? asio::ip::make_address_v4(asio::ip::v4_mapped, host.to_v6()).is_loopback()
                         : host.is_loopback();
  if (!local) return;
  constexpr std::string_view plain = "reno";
  // Where it can't be had, what the system gives serves as well.
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, plain.data(), plain.size());
}

rt::endpoint local_endpoint(int fd) {
  tcp_address address;
  auto size = static_cast<socklen_t>(address.capacity());
  if (::getsockname(fd, address.data(), &size) != 0) return {};
  return to_endpoint(address);
}

socket_state::socket_state(core_world& home, unique_fd fd, const tcp_address& remote)
    : home_(home), remote_(remote), fd_(fd.release()) {}

socket_state::~socket_state() {
  close();
}

void socket_state::request_event() {
  if (key_ != poller::key::none) {
    if (home_.events().rearm(fd_, key_)) return;
  } else {
    key_ = home_.events().add(fd_, *this);
    if (key_ != poller::key::none) return;
  }
  cancel_waits(errno);
}

void socket_state::on_ready(std::uint32_t events) {
  const socket_ptr self(this);
  constexpr std::uint32_t failed = EPOLLERR | EPOLLHUP;
  turn_bytes_ = 0;
  if ((events & (failed | EPOLLRDHUP | EPOLLPRI)) != 0) are_reads_cut_short_ = true;
  const bool can_read = (events & (failed | EPOLLIN | EPOLLRDHUP | EPOLLPRI)) != 0;
  const bool can_write = (events & (failed | EPOLLOUT)) != 0;
  may_have_bytes_ |= can_read;
  // Only for operations that waited before this event: each step may start others, or close the socket.
  const bool resumes_write = can_write && is_write_blocked_ && file_load_ != file_load::running;
  if (can_read && read_done_ != nullptr) try_read();
  if (resumes_write && std::exchange(is_write_blocked_, false)) {
    turn_bytes_ = 0;
    pump();
  }
  if (can_read && readable_ != nullptr) std::exchange(readable_, nullptr)->set(0);
  if (can_write && writable_ != nullptr) std::exchange(writable_, nullptr)->set(0);
}

void socket_state::cancel_waits(int number) {
  const auto failure = [&](std::string_view doing) {
    return is_closed() ? std::unexpected(closed_error(doing)) : system_error(doing, number);
  };
  if (auto* done = std::exchange(read_done_, nullptr)) {
    home_.post([done, why = failure("read from")]() mutable { done->set(std::move(why)); });
  }
  if (std::exchange(is_write_blocked_, false)) {
    chunks_.clear();
    home_.post([done = std::exchange(write_done_, nullptr), why = failure("write to")]() mutable {
      done->set(std::move(why));
    });
  }
  for (auto* done : {std::exchange(readable_, nullptr), std::exchange(writable_, nullptr)}) {
    if (done != nullptr) home_.post([done, number] { done->set(number); });
  }
}

void socket_state::close() {
  if (fd_ < 0) return;
  ::close(std::exchange(fd_, -1));
  if (key_ == poller::key::none) return;
  home_.events().remove(std::exchange(key_, poller::key::none));
  cancel_waits(ECANCELED);
}

unique_fd socket_state::release() {
  MOLDAU_ASSERT(key_ == poller::key::none);
  return unique_fd(std::exchange(fd_, -1));
}

error socket_state::closed_error(std::string_view doing) const {
  return {errc::closed,
          fmt::format("cannot {} {}: the connection was closed", doing, to_endpoint(remote_).to_string())};
}

std::unexpected<error> socket_state::system_error(std::string_view doing, int number) const {
  return socket_error(doing, to_endpoint(remote_).to_string(), number);
}

void socket_state::read(mutable_bytes into, rt::completion<result<std::size_t>>& done) {
  MOLDAU_ASSERT(read_done_ == nullptr && !into.empty());
  if (fd_ < 0) return done.set(std::unexpected(closed_error("read from")));
  read_done_ = &done;
  read_into_ = into;
  if (may_have_bytes_ && !is_turn_over()) return try_read();
  // The read ends by way of the loop, so a new turn begins for the writes until then.
  turn_bytes_ = 0;
  if (may_have_bytes_ || key_ == poller::key::none) request_event();
}

void socket_state::try_read() {
  ssize_t got = 0;
  do {
    got = ::recv(fd_, read_into_.data(), read_into_.size(), MSG_DONTWAIT);
  } while (got < 0 && errno == EINTR);
  if (got < 0 && errno == EAGAIN) {
    may_have_bytes_ = false;
    turn_bytes_ = 0;
    if (key_ == poller::key::none) request_event();
    return;
  }
  // Setting it comes last: the reader runs inside, may read again, and may drop the connection.
  auto* const done = std::exchange(read_done_, nullptr);
  if (got < 0) return done->set(system_error("read from", errno));
  const auto size = static_cast<std::size_t>(got);
  may_have_bytes_ = size == read_into_.size() || size == 0 || are_reads_cut_short_;
  count(size);
  done->set(size);
}

void socket_state::write(std::vector<rt::chunk>& chunks, rt::completion<result<void>>& done) {
  MOLDAU_ASSERT(write_done_ == nullptr);
  if (fd_ < 0) return done.set(std::unexpected(closed_error("write to")));
  // An empty last piece would leave the one before waiting for it in the kernel (MSG_MORE).
  while (!chunks.empty() && size_of(chunks.back()) == 0) chunks.pop_back();
  write_done_ = &done;
  // The caller gets the memory of the write before.
  chunks_.clear();
  chunks_.swap(chunks);
  chunk_ = 0;
  chunk_done_ = 0;
  advance(0);
  if (is_turn_over()) return pump_when_writable();
  pump();
}

bool socket_state::is_turn_over() const {
  return turn_bytes_ >= turn_bytes_max;
}

void socket_state::count(std::size_t bytes) {
  turn_bytes_ += std::max<std::uint64_t>(bytes, call_bytes_min);
}

void socket_state::pump() {
  while (chunk_ < chunks_.size()) {
    const bool ends = chunk_ + 1 == chunks_.size() && size_of(chunks_[chunk_]) - chunk_done_ <= few_bytes;
    if (is_turn_over() && !ends) return pump_when_writable();
    switch (std::holds_alternative<rt::file_range>(chunks_[chunk_]) ? send_file() : send_memory()) {
      case step::progress:
        break;
      case step::blocked:
        return pump_when_writable();
      case step::failed:
        return finish_write(std::unexpected(std::exchange(write_error_, {})));
    }
  }
  finish_write({});
}

void socket_state::pump_when_writable() {
  is_write_blocked_ = true;
  request_event();
}

socket_state::step socket_state::send_memory() {
  std::array<iovec, max_vectors> vectors;
  std::size_t used = 0;
  std::uint64_t wanted = 0;
  std::size_t at = chunk_;
  for (; at < chunks_.size() && used < max_vectors && wanted < turn_bytes_max; ++at) {
    const auto* memory = std::get_if<shared_bytes>(&chunks_[at]);
    if (memory == nullptr) break;
    const std::size_t skip = at == chunk_ ? chunk_done_ : 0;
    if (memory->size() == skip) continue;
    const std::uint64_t part = std::min<std::uint64_t>(memory->size() - skip, turn_bytes_max - wanted);
    vectors[used++] = {.iov_base = const_cast<std::byte*>(memory->data() + skip), .iov_len = part};
    wanted += part;
  }
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = used;
  // More is to follow: let the kernel fill its segments.
  const int more = at < chunks_.size() ? MSG_MORE : 0;
  const auto sent = ::sendmsg(fd_, &message, MSG_NOSIGNAL | MSG_DONTWAIT | more);
  if (sent >= 0) return sent_some(static_cast<std::size_t>(sent), wanted);
  if (errno == EINTR) return step::progress;
  if (errno == EAGAIN) return step::blocked;
  write_error_ = system_error("write to", errno).error();
  return step::failed;
}

socket_state::step socket_state::send_file() {
  const auto& range = std::get<rt::file_range>(chunks_[chunk_]);
  auto* const source = dynamic_cast<posix_file*>(range.source.get());
  MOLDAU_ASSERT(source != nullptr);
  if (auto readable = source->failures().check(); !readable) {
    write_error_ = std::move(readable).error();
    return step::failed;
  }
  auto position = static_cast<off_t>(range.position + chunk_done_);
  const std::uint64_t left = range.size_bytes - chunk_done_;
  const std::uint64_t wanted = std::min(left, turn_bytes_max);
  // Pages may be evicted while a response waits for a slow reader. After a load, the write goes on in any case.
  if (std::exchange(file_load_, file_load::none) != file_load::done &&
      !source->is_resident(range.position + chunk_done_, wanted)) {
    load_file({.source = range.source, .position = range.position + chunk_done_, .size_bytes = wanted});
    return step::blocked;
  }
  const auto sent = ::sendfile(fd_, source->descriptor(), &position, wanted);
  if (sent > 0) return sent_some(static_cast<std::size_t>(sent), wanted);
  if (sent == 0) {
    write_error_ = {errc::io_error, fmt::format("cannot send {} bytes of {} from {} on: the file ends before", left,
                                                source->path(), range.position + chunk_done_)};
    return step::failed;
  }
  if (errno == EINTR) return step::progress;
  if (errno == EAGAIN) return step::blocked;
  return copy_file(*source, range.position + chunk_done_, wanted);
}

socket_state::step socket_state::copy_file(rt::file& source, std::uint64_t position, std::uint64_t size) {
  std::vector<std::byte> piece(std::min(size, copied_piece_bytes));
  const auto got = source.read_at(position, piece);
  if (!got || *got == 0) {
    write_error_ = got ? error{errc::io_error, "cannot send a range of a file: the file ends before"} : got.error();
    home_.log().warn("the connection to {} is closed: {}", to_endpoint(remote_).to_string(), write_error_.message);
    return step::failed;
  }
  const auto sent = ::send(fd_, piece.data(), *got, MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent >= 0) return sent_some(static_cast<std::size_t>(sent), *got);
  if (errno == EINTR) return step::progress;
  if (errno == EAGAIN) return step::blocked;
  write_error_ = system_error("write to", errno).error();
  return step::failed;
}

void socket_state::load_file(rt::file_range range) {
  file_load_ = file_load::running;
  home_.run_on_worker([part = std::move(range)] { part.source->make_resident(part.position, part.size_bytes); },
                      [self = socket_ptr(this)] {
                        self->file_load_ = file_load::done;
                        if (self->is_write_blocked_) self->request_event();
                      });
}

socket_state::step socket_state::sent_some(std::size_t bytes, std::uint64_t wanted) {
  count(bytes);
  advance(bytes);
  // The send buffer is full. Asking again at once would race with the peer for single pages.
  return bytes < wanted ? step::blocked : step::progress;
}

void socket_state::advance(std::size_t bytes) {
  written_bytes_ += bytes;
  chunk_done_ += bytes;
  while (chunk_ < chunks_.size()) {
    const auto* memory = std::get_if<shared_bytes>(&chunks_[chunk_]);
    const std::uint64_t size =
        memory != nullptr ? memory->size() : std::get<rt::file_range>(chunks_[chunk_]).size_bytes;
    if (chunk_done_ < size) return;
    chunk_done_ -= size;
    ++chunk_;
  }
}

std::uint64_t socket_state::arrived_bytes() const {
  int on_its_way = 0;
  if (fd_ < 0 || ::ioctl(fd_, SIOCOUTQ, &on_its_way) != 0) return written_bytes_;
  return written_bytes_ - std::min(written_bytes_, static_cast<std::uint64_t>(on_its_way));
}

void socket_state::finish_write(result<void> outcome) {
  chunks_.clear();
  // Last: whoever waits runs inside, may write again, and may drop the connection.
  std::exchange(write_done_, nullptr)->set(std::move(outcome));
}

void socket_state::wait_readable(rt::completion<int>& done) {
  MOLDAU_ASSERT(!is_closed() && readable_ == nullptr);
  readable_ = &done;
  request_event();
}

void socket_state::wait_writable(rt::completion<int>& done) {
  MOLDAU_ASSERT(!is_closed() && writable_ == nullptr);
  writable_ = &done;
  request_event();
}

}  // namespace moldau::real_world
