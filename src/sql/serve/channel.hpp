#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/event.hpp"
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

  /// The token stops if the client ends the connection during a request that has taken over a second. Call it after
  /// the TLS handshake.
  [[nodiscard]] std::stop_token watch_for_end() {
    if (!ended_.stop_possible()) ended_ = std::stop_source();
    return ended_.get_token();
  }
  /// Await it before the channel is destroyed.
  [[nodiscard]] rt::task<void> finish();

  /// Call it every second.
  void tick();

  std::unique_ptr<rt::connection> stream;
  std::string output;
  /// The connection is closed when this has run out. 0 is no limit.
  int seconds_left = transfer_seconds;
  bool has_timed_out = false;
  /// A full service closes a connection without a login to make room.
  bool has_logged_in = false;

 private:
  rt::task<void> read_ahead();

  std::vector<char> buffer_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  shared_bytes sent_;
  std::vector<rt::chunk> chunks_;
  int write_seconds_left_ = 0;

  std::stop_source ended_{std::nostopstate};
  /// The ticks since the last read.
  int busy_seconds_ = 0;
  bool is_reading_ = false;
  bool is_reading_ahead_ = false;
  rt::event has_read_ahead_;
  /// The request may still refer to the input, so this byte waits here.
  std::optional<char> next_byte_;
};

}  // namespace moldau::serve
