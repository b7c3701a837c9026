#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "moldau/core/bytes.hpp"

struct iovec;

namespace moldau::bench {

[[nodiscard]] int connect_on_loopback(std::uint16_t port);

/// A socket of the relay that never blocks. It registers with an epoll instance, with its descriptor as the event's
/// data. After an error or the peer's close it only reports `is_closed`.
class relay_connection {
 public:
  /// Takes over `fd`.
  relay_connection(int fd, int epoll);
  relay_connection(const relay_connection&) = delete;
  relay_connection& operator=(const relay_connection&) = delete;
  ~relay_connection();

  [[nodiscard]] bool is_closed() const { return is_closed_; }

  /// Returns the number of bytes, or 0 if none have arrived.
  [[nodiscard]] std::size_t receive(mutable_bytes into);
  /// The frames that are complete by now, without their lengths. Each is received straight into its own buffer.
  [[nodiscard]] std::vector<shared_bytes> receive_frames();

  void enqueue(shared_bytes bytes);
  /// Sends as much of the queue as the socket takes, and asks epoll for an event if some is left.
  void flush();

 private:
  std::size_t receive_parts(std::span<iovec> parts);

  int fd_;
  int epoll_;
  bool is_closed_ = false;
  bool is_waiting_to_send_ = false;
  std::deque<shared_bytes> unsent_;
  /// The frame that is being received; empty between two frames.
  shared_bytes frame_;
  std::size_t frame_received_ = 0;
  std::array<std::byte, 4> next_length_{};
  std::size_t length_received_ = 0;
};

}  // namespace moldau::bench
