#pragma once

#include <cstdint>
#include <string>

#include "core/http/router.hpp"
#include "moldau/core/result.hpp"

/// Compressed bodies, and bodies that stay open.
namespace moldau::http_produce {

/// Whether the request has no Content-Encoding, or one that `decompress_body` takes.
[[nodiscard]] bool has_known_encoding(const http::request& head);
/// Errors: `message_too_large` above `max_bytes`; any other for damaged data.
[[nodiscard]] result<std::string> decompress_body(const http::request& of, std::uint64_t max_bytes);

/// For the REST Proxy's v3 streaming mode: JSON documents, one after another.
[[nodiscard]] http::body_rules v3_stream_rules();

}  // namespace moldau::http_produce
