#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/http/message.hpp"
#include "core/http/secure_layer.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::http {

/// A request to another server.
struct outgoing_request {
  method verb = method::get;
  /// "/a/b?c=d", encoded.
  std::string target = "/";
  /// Beside Host, Content-Length and Connection.
  std::vector<name_value> headers = {};
  std::string body = {};
};

/// Asks a server, over a connection of its own: for the few calls between nodes, not for bulk. Of the answer's headers
/// only the content type and `Location` are kept.
/// Errors: `network_exception`, `timed_out`, `malformed`, and those of `secure`.
[[nodiscard]] rt::task<result<response>> ask(rt::world& home, rt::endpoint server, outgoing_request what,
                                             std::int64_t timeout_ms, secure_layer secure);
/// The same over plain HTTP.
[[nodiscard]] rt::task<result<response>> ask(rt::world& home, rt::endpoint server, outgoing_request what,
                                             std::int64_t timeout_ms);

struct url {
  rt::endpoint server;
  bool is_https = false;
  /// The path with its query, still encoded.
  std::string target = "/";
};

/// Parses an http:// or https:// address. Errors: `invalid_argument`, also for a user name and password in it.
[[nodiscard]] result<url> parse_url(std::string_view text);

/// "http://host:port/…" taken apart. Errors: `invalid_argument`.
[[nodiscard]] result<rt::endpoint> parse_server(std::string_view url);

}  // namespace moldau::http
