#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bench/arguments.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/protocol/request_header.hpp"
#include "core/wire/writer.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::bench {

/// The cluster that a bare server describes to its clients. The brokers lead the topic's partitions in turn.
struct bare_cluster {
  std::string topic;
  std::int32_t partitions = 1;
  /// One for each broker, on the loopback.
  std::vector<std::uint16_t> ports;
};

/// A response with its length. Its external records belong at the positions of `splices`.
struct encoded_response {
  shared_bytes head;
  std::vector<wire::splice> splices;
};

/// Leaves `from` at the request's body. `from` reads `frame`, which has no length prefix.
[[nodiscard]] wire::protocol::request_header decode_header(bytes_view frame, wire::reader& from);

/// The result points into the frame that `from` reads.
template <typename Request>
[[nodiscard]] Request decode_body(wire::reader& from, const wire::protocol::request_header& header) {
  auto message = Request::decode(from, header.request_api_version);
  if (!message) give_up("a request can't be decoded: " + message.error().message);
  return *std::move(message);
}

[[nodiscard]] encoded_response encode_response(const wire::protocol::request_header& request,
                                               const wire::protocol::produce_response& response);
[[nodiscard]] encoded_response encode_response(const wire::protocol::request_header& request,
                                               const wire::protocol::fetch_response& response);

/// Responds to the requests that a client sends before it produces or fetches. Any other request ends the program.
[[nodiscard]] encoded_response respond_to_setup(const bare_cluster& cluster,
                                                const wire::protocol::request_header& request, wire::reader& body);

}  // namespace moldau::bench
