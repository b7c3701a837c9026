#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "config.hpp"
#include "packets.hpp"
#include "socket_stream.hpp"

namespace moldau::connectors::mqtt {

/// One logged-in connection to a server. It acknowledges nothing by itself. After an error, open a new one.
class connection {
 public:
  /// Tries the servers in their order. Both arguments must outlive the connection.
  [[nodiscard]] static result<std::unique_ptr<connection>> open(const client_options& options,
                                                                const connect::worker_context& context);
  connection(const client_options& options, const connect::worker_context& context, const server_address& server);

  /// The server's CONNACK, without its texts.
  [[nodiscard]] const packet& welcome() const { return welcome_; }
  /// Whether the server may have closed the connection for lack of a keep-alive.
  [[nodiscard]] bool is_stale() const;
  /// Skips 0. Callers keep far fewer than 65,535 ids in use, and release them in order.
  [[nodiscard]] std::uint16_t next_id();

  /// Queued packets are sent before `receive` waits.
  void queue(std::string_view encoded) { output_ += encoded; }
  [[nodiscard]] std::size_t queued_bytes() const { return output_.size(); }
  [[nodiscard]] result<void> flush();
  /// The next packet, which is valid until the next call, or nothing by the deadline. Keeps the connection alive.
  [[nodiscard]] result<std::optional<packet>> receive(clock::time_point deadline);
  /// The same within the options' timeout, after which it fails.
  [[nodiscard]] result<packet> await_packet();
  /// Queues a PINGREQ. Its response shows that the server has read all earlier packets.
  void ping();
  [[nodiscard]] bool awaits_ping() const { return pings_ > 0; }
  /// Sends the queue and DISCONNECT, as far as that is possible.
  void close();

  /// A retriable and a fatal error that begin with the server's address.
  [[nodiscard]] std::unexpected<error> retry_later(std::string why) const;
  [[nodiscard]] std::unexpected<error> give_up(std::string why) const;

 private:
  [[nodiscard]] std::unexpected<error> name_server(const error& why) const;
  result<void> log_in();
  result<std::optional<packet>> take_packet();

  const client_options& options_;
  const server_address& server_;
  socket_stream stream_;
  packet welcome_;
  std::chrono::seconds keep_alive_{0};
  std::string output_;
  std::string input_;
  std::size_t input_used_ = 0;
  std::uint16_t last_id_ = 0;
  int pings_ = 0;
  clock::time_point sent_at_;
  /// The last arrival of bytes, or the last ping if that is later.
  clock::time_point quiet_since_;
};

/// Paces a task's retries while the server is unusable.
class outage {
 public:
  /// Returns `why`, or a fatal error once `max.retry.time.ms` has passed.
  [[nodiscard]] std::unexpected<error> note(const error& why, const client_options& options);
  [[nodiscard]] std::int64_t backoff_ms() const;
  void end() { failures_ = 0; }

 private:
  std::int64_t failures_ = 0;
  clock::time_point since_;
};

}  // namespace moldau::connectors::mqtt
