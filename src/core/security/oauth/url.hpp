#pragma once

#include <string>
#include <string_view>

#include "core/http/client.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/oauth/token.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::oauth {

enum class url_scheme : unsigned char { file, http, https };

/// The address of a token endpoint or a key set.
struct url {
  url_scheme scheme = url_scheme::file;
  rt::endpoint server;
  /// A file's path, or a request's target.
  std::string path;
  /// For messages: without the query, which may hold a secret.
  std::string shown;
};

/// Errors: `invalid_config`, with a sentence that continues the property's name.
[[nodiscard]] result<url> parse_url(std::string_view text);

/// Sends `request` to the URL, or reads the file as a response with status 200.
/// Errors: `network_exception`, `timed_out`, `malformed`, and those of reading a file or setting up TLS.
[[nodiscard]] rt::task<result<http::response>> fetch(rt::world& home, url from, http::outgoing_request request,
                                                     http_settings settings);

}  // namespace moldau::security::oauth
