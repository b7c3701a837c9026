#include "server/broker/forwarding.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/default_principal_data.hpp"
#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "core/wire/protocol/request_header.hpp"
#include "core/wire/protocol/response_header.hpp"
#include "server/broker/access/client_address.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/dispatch.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/broker/wiring/controller_channel.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::default_principal_data;
using wire::protocol::envelope_request;
using wire::protocol::envelope_response;

constexpr auto forwarding_timeout = std::chrono::seconds(30);
constexpr std::int64_t leader_connect_timeout_ms = 2'000;
/// The length before a response's header, which the one in an Envelope lacks.
constexpr std::size_t frame_length_bytes = 4;
/// Before an encoded principal.
constexpr std::size_t principal_version_bytes = 2;

/// An Envelope with the memory that it views.
class packed_request {
 public:
  packed_request(const peer_info& client, shared_bytes frame)
      : frame_(std::move(frame)), address_(address_bytes(client.address)) {
    // An Envelope needs an address, and 0.0.0.0 is no client's.
    if (address_.empty()) address_.resize(4);
    const std::string_view principal = client.principal;
    const std::size_t colon = principal.find(':');
    MOLDAU_ASSERT(colon != std::string_view::npos);
    const default_principal_data data{.type = principal.substr(0, colon), .name = principal.substr(colon + 1)};
    principal_.resize(principal_version_bytes + data.encoded_size(0));
    wire::writer to(mutable_bytes(principal_).subspan(principal_version_bytes));
    data.encode(to, 0);
  }

  [[nodiscard]] envelope_request envelope() const {
    return {
        .request_data = frame_.view(), .request_principal = bytes_view(principal_), .client_host_address = address_};
  }

 private:
  shared_bytes frame_;
  std::vector<std::byte> address_;
  std::vector<std::byte> principal_;
};

std::optional<std::string> decode_principal(bytes_view encoded) {
  if (encoded.size() < principal_version_bytes) return std::nullopt;
  wire::reader from(encoded.subspan(principal_version_bytes));
  const auto data = default_principal_data::decode(from, bytes::load_be<std::int16_t>(encoded.data()));
  if (!data) return std::nullopt;
  return fmt::format("{}:{}", data->type, data->name);
}

/// Finds the message in a whole response frame to the request `asked`.
result<forwarded_response> split_response(shared_bytes frame, bytes_view asked) {
  const auto key = static_cast<wire::protocol::api_key>(bytes::load_be<std::int16_t>(asked.data()));
  const auto version = bytes::load_be<std::int16_t>(asked.data() + 2);
  wire::reader from(frame.view().subspan(frame_length_bytes));
  MOLDAU_TRY(wire::protocol::response_header::decode(from, wire::protocol::response_header_version(key, version)));
  const bytes_view body = from.rest();
  return forwarded_response{.frame = std::move(frame), .body = body};
}

result<forwarded_response> unpack_response(const envelope_response& got, bytes_view asked) {
  switch (got.error_code) {
    case errc::none:
      break;
    case errc::not_controller:
      return fail(errc::not_controller, "No controller is active.");
    case errc::invalid_request:
    case errc::unsupported_version:
      return fail(errc::unsupported_version, "The controller doesn't support this request or its version. Upgrade it.");
    case errc::cluster_authorization_failed:
      // The code itself would tell the client that it lacks a permission.
      return fail(errc::unknown_server_error,
                  "The broker can't forward the request: its own principal needs ClusterAction on the cluster.");
    default:
      return fail(errc::unknown_server_error,
                  fmt::format("The controller rejected the forwarded request ({}).", name(got.error_code)));
  }
  const bytes_view payload = got.response_data.value_or(bytes_view{});
  shared_bytes frame = shared_bytes::allocate(frame_length_bytes + payload.size());
  bytes::store_be(frame.writable().data(), static_cast<std::int32_t>(payload.size()));
  std::ranges::copy(payload, frame.writable().subspan(frame_length_bytes).begin());
  return split_response(std::move(frame), asked);
}

/// Serves `frame` as this node's controller, for `client`.
rt::task<result<forwarded_response>> serve_as_controller(shard& at, const peer_info& client, shared_bytes frame,
                                                         bool is_counted) {
  request inner;
  if (!parse_header(frame, inner)) co_return fail(errc::invalid_request);
  const api_entry* api = find_served_api(inner.api_key);
  if (api == nullptr || api->forwarded == forwarding::never) co_return fail(errc::invalid_request);
  if (!api->has_version(inner.api_version)) co_return fail(errc::unsupported_version);
  if (at.view().access != nullptr && !at.owner().are_acls_loaded()) co_return fail(errc::not_controller);
  peer_info peer{.listener = client.listener,
                 .controller = true,
                 .is_forwarded = true,
                 .host = client.host,
                 .address = client.address,
                 .principal = client.principal};
  inner.peer = &peer;
  inner.received = at.world().now();
  const answer done = co_await dispatch(at, inner, is_counted);
  at.budget().give_back(std::exchange(inner.memory, {}));
  if (inner.answer_memory.bytes > 0) at.answers().give_back(std::exchange(inner.answer_memory, {}));
  if (done.what != answer::kind::send) co_return fail(errc::unsupported_version, "The request can't be parsed.");
  if (std::ranges::any_of(done.frame.errors, [](const auto& one) { return one.first == errc::not_controller; })) {
    co_return fail(errc::not_controller, "No controller is active.");
  }
  shared_bytes whole = shared_bytes::allocate(done.frame.size_bytes);
  auto to = whole.writable().begin();
  // No forwarded request is answered from files.
  for (const rt::chunk& chunk : done.frame.chunks) to = std::ranges::copy(std::get<shared_bytes>(chunk).view(), to).out;
  co_return split_response(std::move(whole), frame.view());
}

}  // namespace

rt::task<result<forwarded_response>> forward_frame(shard& at, const request& what, shared_bytes frame) {
  const rt::time_point deadline = at.world().now() + forwarding_timeout;
  const packed_request packed(*what.peer, frame);
  // Nothing if the controller is in this process.
  const auto send = [&]() -> rt::task<std::optional<result<forwarded_response>>> {
    if (at.control().metadata().leads()) co_return std::nullopt;
    const auto got = co_await at.control().controllers().ask_there<envelope_response>(
        packed.envelope(), {}, deadline, bytes::load_be<std::int16_t>(frame.data()));
    if (!got) co_return result<forwarded_response>(std::unexpected<error>(got.error()));
    co_return unpack_response(got->message, frame.view());
  };
  for (;;) {
    auto got = co_await at.world().call_on(0, send);
    if (!got) got = co_await serve_as_controller(at, *what.peer, frame, false);
    if (got->has_value() || !controller_channel::is_worth_another_try(got->error())) {
      audit_request_on_behalf(at, what, frame, got->has_value() ? (*got)->body : bytes_view());
      co_return *std::move(got);
    }
    if (!co_await at.world().call_on(0, [&] { return at.control().controllers().wait_to_ask_again(deadline); })) {
      audit_request_on_behalf(at, what, frame, {});
      co_return fail(errc::timed_out, got->error().message);
    }
  }
}

rt::task<result<forwarded_response>> forward_to_quorum_leader(shard& at, const request& what, std::int64_t timeout_ms) {
  const packed_request packed(*what.peer, what.frame);
  co_return co_await at.world().call_on(0, [&]() -> rt::task<result<forwarded_response>> {
    control_plane& owner = at.control();
    const auto leader = owner.metadata().leader_endpoint();
    if (!leader) co_return fail(errc::not_controller, "The metadata quorum has no leader.");
    const auto connection = co_await owner.connections()->open(
        owner.main_world(), node_role::controller, *leader,
        {.connect_timeout_ms = leader_connect_timeout_ms, .request_timeout_ms = leader_connect_timeout_ms});
    if (!connection) co_return fail(errc::not_controller, connection.error().message);
    const auto got = co_await (*connection)->call<envelope_response>(packed.envelope(), {.timeout_ms = timeout_ms});
    (*connection)->close();
    if (!got) co_return std::unexpected<error>(got.error());
    co_return unpack_response(got->message, what.frame.view());
  });
}

answer answer_forwarded(shard& at, request& what, const result<forwarded_response>& outcome) {
  if (!outcome) {
    // Without a controller the client is to retry, perhaps at another broker.
    if (outcome.error().code == errc::timed_out) return answer::close_connection();
    return what.api->errors->refuse(at, what, outcome.error());
  }
  answer out;
  out.frame.chunks.emplace_back(outcome->frame);
  out.frame.size_bytes = outcome->frame.size();
  out.frame.message_bytes = outcome->frame.size();
  out.frame.errors = what.api->errors->count_errors(outcome->body, what.api_version);
  return out;
}

rt::task<result<forwarded_response>> open_envelope(shard& at, const request& outer, const envelope_request& envelope) {
  const auto address = address_text(envelope.client_host_address);
  if (!address || envelope.request_data.empty()) co_return fail(errc::invalid_request);
  peer_info client{.listener = outer.peer->listener, .host = "/" + *address, .address = *address};
  if (auto principal = decode_principal(envelope.request_principal.value_or(bytes_view{}))) {
    client.principal = *std::move(principal);
  } else if (at.view().access != nullptr) {
    co_return fail(errc::principal_deserialization_failure);
  }
  co_return co_await serve_as_controller(at, client, outer.frame.slice(envelope.request_data), true);
}

std::pair<shared_bytes, mutable_bytes> frame_for_client(const request& what, std::int16_t api_key, std::int16_t version,
                                                        std::size_t body_bytes) {
  const wire::protocol::request_header header{.request_api_key = api_key,
                                              .request_api_version = version,
                                              .correlation_id = what.correlation_id,
                                              .client_id = what.client_id};
  const std::int16_t header_version =
      wire::protocol::request_header_version(static_cast<wire::protocol::api_key>(api_key), version);
  const std::size_t header_bytes = header.encoded_size(header_version);
  shared_bytes frame = shared_bytes::allocate(header_bytes + body_bytes);
  wire::writer to(frame.writable().first(header_bytes));
  header.encode(to, header_version);
  const mutable_bytes body = frame.writable().subspan(header_bytes);
  return {std::move(frame), body};
}

}  // namespace moldau::broker
