#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <vector>

#include "core/real_world/poller.hpp"
#include "core/real_world/unique_fd.hpp"
#include "core/rt/transport.hpp"

namespace moldau::real_world {

class core_world;

using tcp_address = boost::asio::ip::tcp::endpoint;

/// As we print it: an IPv4 address that came through an IPv6 socket is an IPv4 address.
[[nodiscard]] rt::endpoint to_endpoint(const tcp_address& address);
[[nodiscard]] rt::endpoint local_endpoint(int fd);

/// Within one machine nothing is congested, while an algorithm that paces (bbr)
/// sets a timer for every segment: a quarter of what a fetch costs.
void forgo_pacing(int fd, const tcp_address& remote);

/// A socket and the operations under way on it. A resumed coroutine may destroy its handle (connection, listener) while
/// an event is handled, hence the count; all on one core, hence not an atomic one.
///
/// Reads and writes call the system at once and turn to the event loop only when the socket has nothing more to give or
/// take. Only then is the descriptor registered there: a connection that was just accepted isn't, and so can move to
/// another core as a plain number.
class socket_state final : public boost::intrusive_ref_counter<socket_state, boost::thread_unsafe_counter>,
                           private poller::watcher {
 public:
  /// `fd` is non-blocking.
  socket_state(core_world& home, unique_fd fd, const tcp_address& remote);
  ~socket_state();
  socket_state(const socket_state&) = delete;
  socket_state& operator=(const socket_state&) = delete;

  void read(mutable_bytes into, rt::completion<result<std::size_t>>& done);
  void write(std::vector<rt::chunk>& chunks, rt::completion<result<void>>& done);
  /// Sets `done` to 0 once the socket can be read or written, or to an error number; never inside the call.
  void wait_readable(rt::completion<int>& done);
  void wait_writable(rt::completion<int>& done);
  /// Ends what is under way, by way of the event loop: nobody is resumed inside the call.
  void close();

  /// Gives the descriptor away; the loop must not know it yet.
  [[nodiscard]] unique_fd release();
  [[nodiscard]] int descriptor() const { return fd_; }
  [[nodiscard]] bool is_closed() const { return fd_ < 0; }
  [[nodiscard]] std::uint64_t arrived_bytes() const;
  [[nodiscard]] const tcp_address& remote() const { return remote_; }

 private:
  enum class step : unsigned char { progress, blocked, failed };
  enum class file_load : unsigned char { none, running, done };

  [[nodiscard]] bool is_turn_over() const;
  void count(std::size_t bytes);
  void on_ready(std::uint32_t events) override;
  /// Makes the loop report the socket if it is ready now, or when it gets ready. Ends all waits if that fails.
  void request_event();
  /// Ends all waits with that error number, by way of the event loop.
  void cancel_waits(int number);
  /// Finishes the read under way, unless the socket has nothing.
  void try_read();
  [[nodiscard]] error closed_error(std::string_view doing) const;
  [[nodiscard]] std::unexpected<error> system_error(std::string_view doing, int number) const;

  void pump();
  void pump_when_writable();
  [[nodiscard]] step send_memory();
  [[nodiscard]] step send_file();
  /// Sends the start of a resident range through a buffer, after sendfile has failed. The call may be forbidden, and
  /// its other errors don't tell whether the file or the socket is at fault.
  [[nodiscard]] step copy_file(rt::file& source, std::uint64_t position, std::uint64_t size);
  /// Brings the range into the page cache on a worker, and then resumes the blocked write.
  void load_file(rt::file_range range);
  /// `bytes` of the `wanted` ones are gone.
  step sent_some(std::size_t bytes, std::uint64_t wanted);
  void advance(std::size_t bytes);
  void finish_write(result<void> outcome);

  core_world& home_;
  tcp_address remote_;
  int fd_;
  poller::key key_ = poller::key::none;
  rt::completion<int>* readable_ = nullptr;
  rt::completion<int>* writable_ = nullptr;

  rt::completion<result<std::size_t>>* read_done_ = nullptr;
  mutable_bytes read_into_;
  /// False from a read that has emptied the socket until its next event: reading again would only return EAGAIN.
  bool may_have_bytes_ = true;
  /// After the end of the stream, an error or urgent data, a short read doesn't show that the socket is empty.
  bool are_reads_cut_short_ = false;
  /// What was read and written since the loop last had its turn.
  std::uint64_t turn_bytes_ = 0;

  rt::completion<result<void>>* write_done_ = nullptr;
  bool is_write_blocked_ = false;
  file_load file_load_ = file_load::none;
  std::vector<rt::chunk> chunks_;
  std::size_t chunk_ = 0;
  /// Bytes of `chunks_[chunk_]` that are gone.
  std::uint64_t chunk_done_ = 0;
  std::uint64_t written_bytes_ = 0;
  error write_error_;
};

using socket_ptr = boost::intrusive_ptr<socket_state>;

/// The connection that its user holds.
class tcp_connection final : public rt::connection {
 public:
  explicit tcp_connection(socket_ptr socket) : socket_(std::move(socket)) {}
  tcp_connection(const tcp_connection&) = delete;
  tcp_connection& operator=(const tcp_connection&) = delete;
  ~tcp_connection() override { socket_->close(); }

  void close() override { socket_->close(); }
  std::uint64_t arrived_bytes() const override { return socket_->arrived_bytes(); }
  rt::endpoint local() const override { return local_endpoint(socket_->descriptor()); }
  rt::endpoint remote() const override { return to_endpoint(socket_->remote()); }
  [[nodiscard]] socket_state& socket() { return *socket_; }

 protected:
  void start_read(mutable_bytes into, rt::completion<result<std::size_t>>& done) override { socket_->read(into, done); }
  void start_write(std::vector<rt::chunk>& chunks, rt::completion<result<void>>& done) override {
    socket_->write(chunks, done);
  }

 private:
  socket_ptr socket_;
};

}  // namespace moldau::real_world
