#pragma once

#include <cstdint>
#include <utility>

#include "core/rt/task.hpp"
#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/request.hpp"

// A broker passes some requests on to the controller in an Envelope, which names the client's principal and address
// (KIP-590). The controller authorizes the client, not the broker. Call these on the request's own core.

namespace moldau::wire::protocol {
struct envelope_request;
}

namespace moldau::broker {

class shard;

/// The controller's response to a forwarded request.
struct forwarded_response {
  /// With length and header, ready for the client.
  shared_bytes frame;
  /// The message within `frame`.
  bytes_view body;
};

/// Has the active controller answer `frame` (a request without its length) for the client of `what`. Retries for 30
/// seconds while there is none, or the connection breaks.
///
/// Errors: `timed_out`, `closed`; `unsupported_version` and `unknown_server_error` if the controller rejects the
/// Envelope, with a sentence for the client.
[[nodiscard]] rt::task<result<forwarded_response>> forward_frame(shard& at, const request& what, shared_bytes frame);

/// Sends `what` once to the leader of the metadata quorum, which is another node, over a connection of its own.
/// Errors: `not_controller` if no leader can be reached; otherwise as `forward_frame`, and `network_exception`.
[[nodiscard]] rt::task<result<forwarded_response>> forward_to_quorum_leader(shard& at, const request& what,
                                                                            std::int64_t timeout_ms);

/// Answers `what` with the outcome of forwarding it.
[[nodiscard]] answer answer_forwarded(shard& at, request& what, const result<forwarded_response>& outcome);

/// The controller's side: serves the request in an Envelope. Errors: the code for the Envelope's response.
[[nodiscard]] rt::task<result<forwarded_response>> open_envelope(shard& at, const request& outer,
                                                                 const wire::protocol::envelope_request& envelope);

/// A request frame with a header for the client of `what`, and where its message of `body_bytes` goes.
[[nodiscard]] std::pair<shared_bytes, mutable_bytes> frame_for_client(const request& what, std::int16_t api_key,
                                                                      std::int16_t version, std::size_t body_bytes);

/// A decoded response with the bytes that it views.
template <typename Response>
struct forwarded_message {
  shared_bytes frame;
  Response message;
};

/// As `forward_frame`, for a request that the broker has made on its client's behalf.
template <typename Response, typename Request>
rt::task<result<forwarded_message<Response>>> forward_message(shard& at, const request& what, const Request& message,
                                                              std::int16_t version) {
  const auto made = frame_for_client(what, Request::api_key, version, message.encoded_size(version));
  wire::writer to(made.second);
  message.encode(to, version);
  MOLDAU_CO_TRY(to.status());
  MOLDAU_CO_TRY_ASSIGN(forwarded_response got, co_await forward_frame(at, what, made.first));
  wire::reader from(got.body);
  MOLDAU_CO_TRY_ASSIGN(Response decoded, Response::decode(from, version));
  co_return forwarded_message<Response>{std::move(got.frame), std::move(decoded)};
}

}  // namespace moldau::broker
