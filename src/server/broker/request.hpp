#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/bytes/block_pool.hpp"
#include "core/rt/callback_list.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "core/wire/arena.hpp"
#include "moldau/core/bytes.hpp"
#include "server/broker/memory_budget.hpp"
#include "server/broker/reports/byte_rate.hpp"
#include "server/broker/response_errors.hpp"

namespace moldau::broker {

struct api_entry;
class authenticator;
class user_meter;

/// The principal of a client that hasn't authenticated.
inline constexpr std::string_view anonymous_principal = "User:ANONYMOUS";

/// What a connection knows about its peer, the same for all of its requests.
struct peer_info {
  /// The name of the listener that it came through; metadata answers with that listener's endpoints.
  std::string listener;
  /// It is one of the controller's: only what the schemas give to controllers is served.
  bool controller = false;
  /// A broker has passed the request on to this controller, after its own checks.
  bool is_forwarded = false;
  /// "/127.0.0.1", as Kafka prints a client's host.
  std::string host;
  /// The client's address as ACLs name it (`canonical_address`).
  std::string address;
  /// Type and name, as in "User:alice". The connection sets it when the client has authenticated; ACLs and quotas go by
  /// it.
  std::string principal{anonymous_principal};
  /// Empty without SASL, and without Kerberos.
  std::string sasl_mechanism;
  std::string kerberos_principal;
  /// Has the credentials. Null without TLS and SASL, and for a forwarded request.
  const authenticator* login = nullptr;
  /// The topics for which the audit log has this connection's access.
  std::set<std::string, std::less<>> audited_reads;
  std::set<std::string, std::less<>> audited_writes;
  /// The client is above a quota: its next request isn't read before this time (KIP-219).
  rt::time_point muted_until{};
  /// Its user's meter, from its first counted request on; the end of the pauses that are counted; and their recent
  /// rate.
  std::shared_ptr<user_meter> user = nullptr;
  rt::time_point counted_pause_until{};
  byte_rate paused_ms{rt::time_point()};
  /// The connection's place among those that haven't logged in yet (`admission`); 0 afterwards, and without a login.
  std::uint64_t login_ticket = 0;
  /// A lookup of schema ids has failed: batches that need validation are refused until then, to keep their order.
  rt::time_point schemas_unavailable_until{};
  /// From ApiVersions v3+; empty before.
  std::string software_name;
  std::string software_version;
  /// It sends no more, or the connection is closed: whoever waits on its behalf needn't. `on_gone` is called once.
  bool gone = false;
  rt::callback_list on_gone;
};

/// One request as it came: its header, and its body as views into the frame.
struct request : bytes::pooled {
  std::int16_t api_key = 0;
  std::int16_t api_version = 0;
  std::int32_t correlation_id = 0;
  std::string_view client_id;
  /// The receive buffer; `body` and every decoded field view it.
  shared_bytes frame;
  bytes_view body;
  /// How long the frame was; a request that waits for others has let go of it (`release_request`).
  std::size_t frame_bytes = 0;
  /// What it holds of the core's memory: its frame, and what is decoded from it.
  memory_budget::share memory;
  /// What its answer takes while it is made.
  memory_budget::share answer_memory;
  peer_info* peer = nullptr;
  /// Set by `dispatch`.
  const api_entry* api = nullptr;
  /// How many resources the client was denied in this request.
  std::uint32_t denials = 0;
  /// The response is incomplete, so the connection is closed instead. A refusal would keep the client from retrying.
  bool is_abandoned = false;
  rt::time_point received;
  /// Sums the time of a request that has a `request_percentage`; otherwise null.
  std::atomic<std::int64_t>* busy_ns = nullptr;
  /// Keeps strings alive that the response views.
  wire::arena arena;
  /// The same for whole objects, an image in most cases.
  std::shared_ptr<const void> keep_alive;
  /// A produce calls it once its appends stand in their partitions' queues: the connection then starts the next one.
  void settle_order() {
    if (on_order_settled) std::exchange(on_order_settled, nullptr)();
  }
  std::move_only_function<void()> on_order_settled;
};

/// Takes `frame` (without its length) into a request whose header it begins with. False if there is none of a known
/// API.
[[nodiscard]] bool parse_header(shared_bytes frame, request& into);

/// The memory of a message from here on is waited for before it is encoded, and charged until it is written.
inline constexpr std::size_t large_response_bytes = 64U * 1024;

/// A whole response frame, length and header included, ready for the socket.
struct response {
  std::vector<rt::chunk> chunks;
  std::size_t size_bytes = 0;
  /// The memory that it holds until it is written: all but the records that are sent from files.
  std::size_t message_bytes = 0;
  /// For the metrics.
  error_counts errors;
};

/// What a handler came to.
struct answer {
  enum class kind : unsigned char {
    send,   ///< The response goes out in its turn.
    none,   ///< Nothing is expected (produce with acks=0).
    close,  ///< The stream can't be trusted any more: the connection is closed.
  };
  kind what = kind::send;
  response frame;

  [[nodiscard]] static answer nothing() { return {.what = kind::none, .frame = {}}; }
  [[nodiscard]] static answer close_connection() { return {.what = kind::close, .frame = {}}; }
};

}  // namespace moldau::broker
