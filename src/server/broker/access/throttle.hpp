#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/broker/access/client_quotas.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// With the node's id, the client id of the producer that writes the records of the node's HTTP listener.
inline constexpr std::string_view http_writer_prefix = "http-writer-";

/// The client's quota of that kind; none for a node's own request. The result views the principal and the client id.
[[nodiscard]] std::optional<client_quota> quota_of(shard& at, const request& what, quota_kind kind);

/// Whether nodes name their connections like this. Any client may, so it proves nothing by itself.
[[nodiscard]] bool is_node_client_id(std::string_view client_id);
/// Whether the request is another node's own, or this node's.
[[nodiscard]] bool is_from_node(shard& at, const request& what);

/// Stops reading the client's connection for that long, and counts it. Returns the time in milliseconds.
std::int32_t pause_client(shard& at, request& what, const client_quota& quota, rt::duration pause);

/// Counts `bytes` against the client's quota, if it has one. A client above its quota gets its response at once, but
/// its connection isn't read for a while (KIP-219). Returns that time, for the response's `throttle_time_ms`.
[[nodiscard]] std::int32_t charge_quota(shard& at, request& what, quota_kind kind, std::uint64_t bytes);

/// Counts `bytes` in the same way, but the connection is still read. Returns the time until the quota has room again.
rt::duration charge_quota_without_pause(shard& at, const request& what, quota_kind kind, std::uint64_t bytes);

/// The most bytes that a fetch may return: one burst of the client's quota, so that pauses stay short. None while the
/// quota is overdrawn by more than a burst, as it is when a client evades its pause by reconnecting.
[[nodiscard]] std::uint64_t fetch_allowance(shard& at, const request& what);

}  // namespace moldau::broker
