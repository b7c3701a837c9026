#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/transport.hpp"

namespace moldau::serve {

/// A client's connection with its buffers. A small request and its response allocate nothing, and set no timer.
class channel {
 public:
  /// The time for a login, for the rest of a request, and for the client to take a part of a response.
  static constexpr int transfer_seconds = 30;

  explicit channel(std::unique_ptr<rt::connection> peer) : stream(std::move(peer)) {}

  [[nodiscard]] std::string_view input() const { return {buffer_.data() + begin_, end_ - begin_}; }
  void consume(std::size_t size_bytes) { begin_ += size_bytes; }
  /// Adds to the input, which may move. Both return false once the connection has ended.
  [[nodiscard]] rt::task<bool> read();
  /// Sends and clears the output.
  [[nodiscard]] rt::task<bool> flush();
  [[nodiscard]] rt::task<bool> send(shared_bytes bytes);

  /// Call it every second.
  void tick() {
    if ((seconds_left > 0 && --seconds_left == 0) || (write_seconds_left_ > 0 && --write_seconds_left_ == 0)) {
      has_timed_out = true;
      stream->close();
    }
  }

  std::unique_ptr<rt::connection> stream;
  std::string output;
  /// The connection is closed when this has run out. 0 is no limit.
  int seconds_left = transfer_seconds;
  bool has_timed_out = false;
  /// A full service closes a connection without a login to make room.
  bool has_logged_in = false;

 private:
  std::vector<char> buffer_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  shared_bytes sent_;
  std::vector<rt::chunk> chunks_;
  int write_seconds_left_ = 0;
};

}  // namespace moldau::serve
