#pragma once

#include "core/http/message.hpp"
#include "server/http_produce/records.hpp"

/// Reads the bodies of produce requests. An unknown member is refused: a misspelt "value" would write a tombstone.
namespace moldau::http_produce {

using request_parser = outcome<parsed_request> (*)(const http::request& request);

/// /topics/{topic} and its partitions: the REST Proxy's v2, or plain JSON, by the Content-Type.
[[nodiscard]] outcome<parsed_request> parse_topic_request(const http::request& request);
/// The body is one record's value, whatever it holds.
[[nodiscard]] outcome<parsed_request> parse_raw_request(const http::request& request);
/// Each line that isn't empty is a record's value, whatever it holds.
[[nodiscard]] outcome<parsed_request> parse_lines_request(const http::request& request);
/// The REST Proxy's v3: records one after another. A wrong one has a `failure`, and the others are written.
[[nodiscard]] outcome<parsed_request> parse_v3_request(const http::request& request);
[[nodiscard]] outcome<parsed_request> parse_v3_batch_request(const http::request& request);

}  // namespace moldau::http_produce
