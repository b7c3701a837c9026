#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "common/http/http_client.hpp"
#include "types.hpp"

namespace moldau::connectors::iceberg {

/// Sends requests to a catalog with its headers and its bearer token, which it renews with OAuth 2's client
/// credentials. Use it from one thread at a time.
class rest_session {
 public:
  /// `with` has the properties after "iceberg.catalog."; `http` has everything but the URL.
  rest_session(connect::settings with, http_options http);

  /// Any status is a response. `path` is below the catalog's URI, and is encoded. A `table_token` is tried before
  /// the session's own.
  [[nodiscard]] result<http_response> send(const char* method, const std::string& path, std::string_view body = {},
                                           const std::string& table_token = {});
  /// Moves to the URI that the catalog's configuration names, if `probe_path` works there and no encryption is lost.
  /// A catalog in a container may name an address that only its neighbours reach.
  void follow_uri(std::string_view uri, const std::string& probe_path);
  /// The error that a status means, with the server's message.
  [[nodiscard]] error explain(const std::string& action, const http_response& response) const;

 private:
  result<void> fetch_token();
  /// Servers may quote the request in their messages.
  [[nodiscard]] std::string without_secrets(std::string text) const;

  connect::settings with_;
  std::string uri_;
  http_options options_;
  std::optional<http_client> http_;
  std::string token_;
  /// Of the last request.
  std::string table_token_;
  std::optional<std::chrono::steady_clock::time_point> renewal_time_;
};

}  // namespace moldau::connectors::iceberg
