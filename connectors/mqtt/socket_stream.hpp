#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "config.hpp"
#include "core/real_world/unique_fd.hpp"

struct ssl_st;

namespace moldau::connectors::mqtt {

using clock = std::chrono::steady_clock;

/// A blocking TCP connection, with or without TLS, for one thread. Errors are retriable unless they are about
/// certificates.
class socket_stream {
 public:
  /// `is_cancelled` ends any wait early, as a timeout would. `options` must outlive the stream.
  socket_stream(const client_options& options, std::function<bool()> is_cancelled);

  [[nodiscard]] result<void> connect(const server_address& server);
  /// Fails if the server takes no bytes within the options' timeout.
  [[nodiscard]] result<void> write(std::string_view bytes);
  /// Appends the bytes that arrive first, or none by the deadline.
  [[nodiscard]] result<void> read(std::string& into, clock::time_point deadline);
  /// Waits briefly for the server to close. Closing over unread bytes would reset the connection, and the server might
  /// miss the last acknowledgements.
  void finish();

 private:
  struct free_tls {
    void operator()(ssl_st* tls) const;
  };

  /// Whether the socket became ready by the deadline.
  result<bool> wait(short events, clock::time_point deadline);
  result<void> connect_socket(const server_address& server);
  result<void> shake_hands(const std::string& host);
  result<void> send(std::string_view bytes);
  result<void> receive(std::string& into, clock::time_point deadline);
  result<void> send_encrypted();
  result<bool> receive_encrypted(clock::time_point deadline);

  const client_options& options_;
  std::function<bool()> is_cancelled_;
  real_world::unique_fd socket_;
  std::unique_ptr<ssl_st, free_tls> tls_;
};

}  // namespace moldau::connectors::mqtt
