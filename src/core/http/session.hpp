#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "core/http/codec.hpp"
#include "core/http/memory_share.hpp"
#include "core/http/server.hpp"

namespace moldau::http {

/// One connection.
struct server::session {
  explicit session(server& owner)
      : request_memory(owner.request_bytes_, owner.options_.max_buffered_bytes),
        response_memory(owner.response_bytes_, owner.options_.max_buffered_bytes) {}

  std::unique_ptr<rt::connection> peer;
  /// Bytes that came and belong to no request yet.
  std::string received;
  std::unique_ptr<request_parser> parser;
  /// Between requests: `stop` may close it.
  bool idle = true;
  /// Of the current request, once its header is whole.
  method verb = method::other;
  bool is_http_1_0 = false;
  std::string user;
  /// The last user whose login the observer has seen.
  std::string observed_user;
  /// See `request::connection_marks`.
  std::set<std::string> marks;
  std::optional<rt::time_point> header_read_at;
  /// Since when the server has waited for a request of a client that has never logged in. A full server closes the
  /// connection with the oldest.
  std::optional<rt::time_point> unproven_since;
  bool has_logged_in = false;
  memory_share request_memory;
  memory_share response_memory;

  /// Frees the current request's memory, except for the start of a pipelined one.
  void release_request() {
    parser.reset();
    received.shrink_to_fit();
    request_memory.resize(received.size());
  }

  /// Closes the connection at that time unless the result is dropped before.
  [[nodiscard]] std::unique_ptr<rt::timer> close_after(rt::world& home, std::int64_t ms) {
    return home.post_at(home.now() + std::chrono::milliseconds(ms), [this] { peer->close(); });
  }
};

}  // namespace moldau::http
