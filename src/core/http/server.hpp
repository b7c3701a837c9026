#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "core/http/login.hpp"
#include "core/http/message.hpp"
#include "core/http/observer.hpp"
#include "core/http/router.hpp"
#include "core/http/secure_layer.hpp"
#include "core/http/target.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"

namespace moldau::http {

/// An HTTP/1.1 server on one core: keep-alive, pipelined requests answered in order, bounded in every direction.
///
/// For administration and REST, not for bulk: a body is whole in memory before its handler runs. Belongs to its world's
/// core; must have stopped (`co_await stop()`) before it is destroyed.
///
/// Every request passes the same guard: access and login are checked before the body is read, all requests together
/// have a memory limit, and a body's JSON is measured before a handler parses it.
///
///     http::server admin(world, {});
///     admin.route(http::method::get, "/healthz", [](const http::request&) -> rt::task<http::response> {
///       co_return http::response{.body = "ok\n"};
///     });
///     MOLDAU_TRY(admin.listen({.host = "127.0.0.1", .port = 9644}));
class server {
 public:
  struct options {
    /// Longer: 431.
    std::uint32_t max_header_bytes = 16 * 1024;
    /// Longer: 413.
    std::uint64_t max_body_bytes = 1024 * 1024;
    /// A body with deeper JSON: 400.
    std::size_t max_json_depth = 64;
    /// A body with more JSON values: 413.
    std::size_t max_json_values = 250'000;
    /// The memory that a handler needs for each of them.
    std::size_t json_value_bytes = 64;
    /// The memory of all requests together, and separately that of all unsent responses. Beyond it: 503. Small ones
    /// don't count, and a single one may exceed it.
    std::uint64_t max_buffered_bytes = 16 * 1024 * 1024;
    /// More are closed as they come, unless one that has never logged in can make room.
    std::size_t max_connections = 256;
    /// How long a connection may lie idle between requests.
    std::int64_t idle_timeout_ms = 60'000;
    /// How long one request may take to arrive, and one response to be taken.
    std::int64_t transfer_timeout_ms = 30'000;
    /// How long the rest of a refused request is read and thrown away: closing over unread input would reset the
    /// connection before the client has seen the answer.
    std::int64_t linger_timeout_ms = 1'000;
    /// How long `stop` waits for responses under way before it closes their connections.
    std::int64_t stop_timeout_ms = 5'000;
    /// Makes the answer to what no handler sees (400, 401, 404, 405, 413, 429, 431, 500, 503, 505); plain text if
    /// empty.
    std::function<response(int status, std::string_view sentence)> error_response;
    /// Makes it an https server. A handshake gets `handshake_timeout_ms`.
    secure_layer secure;
    std::int64_t handshake_timeout_ms = 10'000;
    /// Sees every request, with its path and without its body. A response from it refuses the request.
    std::function<std::optional<response>(const request&)> check_access;
    /// Runs after `check_access`.
    login_check check_login;
    /// Decodes the body of a request that has a Content-Encoding, to at most `max_bytes`. It runs on a worker, for one
    /// request at a time. An error gives 413 if it is `message_too_large`, and otherwise 400.
    std::function<result<std::string>(const request&, std::uint64_t max_bytes)> decode_body;
    /// A chunked body is served in parts once it pauses for this long, or has been open for ten times as long.
    std::int64_t stream_pause_ms = 100;
    /// Called for each response before it is sent, with the time since its request's header arrived.
    std::function<void(int status, rt::duration took)> on_response;
    /// May be null.
    std::shared_ptr<http::observer> observer = {};
  };

  server(rt::world& home, options chosen);
  server(const server&) = delete;
  server& operator=(const server&) = delete;
  ~server();

  /// As `router::add`. Before `listen`.
  void route(method verb, std::string_view pattern, handler what, body_rules body = {});
  /// Opens the port and serves it. Errors: those of `rt::transport::listen`.
  [[nodiscard]] result<void> listen(const rt::endpoint& at);
  /// Where it listens, with the port that port 0 became.
  [[nodiscard]] rt::endpoint local() const;
  [[nodiscard]] std::size_t connection_count() const { return sessions_.size(); }

  /// Takes no more connections, closes idle ones, and waits for the responses under way.
  rt::task<void> stop();

 private:
  struct session;
  class stream;

  rt::task<void> accept_all();
  /// Closes the connection that has waited longest without a login. Returns whether there was one to close.
  bool make_room();
  rt::task<void> serve(session& self);
  rt::task<bool> start_tls(session& self);
  /// Whether another request may follow.
  rt::task<bool> serve_one(session& self);
  /// Reads the header, or else the body. Returns false if the connection must end; a refusal has then been sent.
  rt::task<bool> receive(session& self, bool is_header);
  /// The response that refuses a request by its header, if any.
  rt::task<std::optional<response>> check_header(session& self, const std::optional<target>& where);
  /// Replaces a body that has a Content-Encoding. Returns the response that refuses it, if any.
  rt::task<std::optional<response>> decode_body(session& self, request& asked);
  [[nodiscard]] std::optional<response> check_body(session& self, const request& asked, const body_rules& rules);
  /// Routes a request, checks its body, and runs its handler.
  rt::task<response> answer(session& self, request& asked, target where);
  /// Whether it went out.
  rt::task<bool> send(session& self, response what, bool keep);
  /// Responds to a request that hasn't been read to its end.
  rt::task<void> refuse(session& self, response refusal);
  [[nodiscard]] response busy_response() const;
  [[nodiscard]] response error_response(int status, std::string_view sentence) const;

  rt::world& home_;
  const options options_;
  const base::logger log_;
  router router_;
  std::unique_ptr<rt::listener> listener_;
  /// The sums that `max_buffered_bytes` limits.
  std::uint64_t request_bytes_ = 0;
  std::uint64_t response_bytes_ = 0;
  std::list<session> sessions_;
  rt::gate running_;
  bool is_decoding_ = false;
  rt::event decoded_;
  bool stopping_ = false;
};

}  // namespace moldau::http
