#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::security::oauth {

/// SASL extensions (KIP-342), sent beside a token.
using extension_map = std::map<std::string, std::string>;

struct token {
  std::string value;
  /// Milliseconds since 1970. With 0, the `exp` claim of a JWT is used; another token is then fetched for each login.
  std::int64_t expires_at_ms = 0;
  extension_map extensions;
};

/// The result of validating a token.
struct token_owner {
  std::string name;
  std::int64_t expires_at_ms = 0;
};

/// How to reach an identity provider.
struct http_settings {
  std::int64_t connect_timeout_ms = 10'000;
  std::int64_t read_timeout_ms = 10'000;
  /// A TLS client's `ssl.*` properties, for https. Without any, the system's certificate authorities are trusted.
  std::map<std::string, std::string, std::less<>> ssl_properties;
};

/// Where a client gets its tokens: from `provider`, or from `endpoint_url`.
struct token_settings {
  /// Runs on a worker thread and may block; one call at a time. An exception counts as an error.
  std::function<result<token>()> provider;
  /// An http or https endpoint for the client-credentials grant, or a `file:` URL of a file that holds a token.
  std::string endpoint_url;
  std::string client_id;
  std::string client_secret;
  std::string scope;
  /// Whether id and secret are form-encoded in the Authorization header, as RFC 6749 asks. Kafka's default is not to.
  bool url_encode_header = false;
  extension_map extensions;
  http_settings http;

  /// Kafka's `sasl.login.retry.*` and `sasl.login.refresh.*`.
  std::int64_t retry_backoff_ms = 100;
  std::int64_t retry_backoff_max_ms = 10'000;
  double refresh_window_factor = 0.8;
  double refresh_window_jitter = 0.05;
  std::int64_t refresh_min_period_seconds = 60;
  std::int64_t refresh_buffer_seconds = 300;
};

/// Checks names and values against RFC 7628. Errors: `sasl_authentication_failed`.
[[nodiscard]] result<void> check_extensions(const extension_map& extensions);

}  // namespace moldau::security::oauth
