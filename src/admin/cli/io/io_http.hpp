#pragma once

#include <cstdint>
#include <string>

#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli::io {

struct http_answer {
  int status = 0;
  std::string body;
};

struct http_credentials {
  /// "name:password" for basic authentication; empty for none.
  std::string user = {};
  /// Its `ssl.*` properties apply to https.
  client::properties tls = {};
};

/// Sends a request and waits for the response. `url` is "http://host:port" or "https://host:port"; `target` begins with
/// a slash and is encoded. Errors: `invalid_argument`, `invalid_config` (TLS), `network_exception`, `timed_out`,
/// `malformed`.
[[nodiscard]] result<http_answer> http(const std::string& url, const std::string& verb, const std::string& target,
                                       const std::string& body, std::int64_t timeout_ms,
                                       const http_credentials& credentials = {});

}  // namespace moldau::cli::io
