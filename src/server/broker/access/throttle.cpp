#include "server/broker/access/throttle.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <limits>
#include <optional>
#include <string_view>

#include "core/wire/protocol/api_keys.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/access/quota_meter.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

bool is_broker_only_request(const request& what) {
  using wire::protocol::api_key;
  constexpr std::int16_t verification_since = 4;
  const auto key = static_cast<api_key>(what.api_key);
  return key == api_key::write_txn_markers ||
         (key == api_key::add_partitions_to_txn && what.api_version >= verification_since) ||
         (key >= api_key::initialize_share_group_state && key <= api_key::read_share_group_state_summary);
}

}  // namespace

bool is_node_client_id(std::string_view client_id) {
  // A purpose and the node's id. Apache Kafka's followers begin with "broker-" too.
  constexpr std::array<std::string_view, 9> purposes{"broker-",           "balancer-",          "lag-meter-",
                                                     "share-groups-",     "share-lag-",         "txn-markers-",
                                                     "txn-verification-", "lead-confirmation-", http_writer_prefix};
  return client_id == "moldau-schema-registry" || std::ranges::any_of(purposes, [&](std::string_view purpose) {
           return client_id.starts_with(purpose) && client_id.find_first_of("0123456789") == purpose.size();
         });
}

std::optional<client_quota> quota_of(shard& at, const request& what, quota_kind kind) {
  const quota_table* table = at.view().quotas.get();
  if (table == nullptr) return std::nullopt;
  const std::string_view principal = what.peer->principal;
  const auto found = table->find(kind, principal.substr(principal.find(':') + 1), what.client_id);
  return found && !is_from_node(at, what) ? found : std::nullopt;
}

bool is_from_node(shard& at, const request& what) {
  const peer_info& peer = *what.peer;
  if (peer.is_forwarded || !(is_broker_only_request(what) || is_node_client_id(what.client_id))) return false;
  if (!peer.controller && peer.listener != at.config().inter_broker_listener()) return false;
  // Without an authorizer a client can pose as a node, but it can also remove its quota.
  const authorizer* rules = at.view().access.get();
  return rules == nullptr || rules
                                 ->decide({.principal = peer.principal,
                                           .address = peer.address,
                                           .operation = metadata::acl_operation::cluster_action,
                                           .resource = metadata::acl_resource::cluster,
                                           .name = metadata::cluster_resource_name})
                                 .allowed;
}

std::int32_t pause_client(shard& at, request& what, const client_quota& quota, rt::duration pause) {
  if (pause <= rt::duration::zero()) return 0;
  what.peer->muted_until = std::max(what.peer->muted_until, at.world().now() + pause);
  at.quota_meter().note_pause(quota, pause);
  return static_cast<std::int32_t>(std::chrono::duration_cast<std::chrono::milliseconds>(pause).count());
}

std::int32_t charge_quota(shard& at, request& what, quota_kind kind, std::uint64_t bytes) {
  const auto quota = quota_of(at, what, kind);
  if (!quota) return 0;
  return pause_client(at, what, *quota, at.owner().quota_usage().record(*quota, bytes, at.world().now()));
}

rt::duration charge_quota_without_pause(shard& at, const request& what, quota_kind kind, std::uint64_t bytes) {
  const auto quota = quota_of(at, what, kind);
  return quota ? at.owner().quota_usage().record(*quota, bytes, at.world().now()) : rt::duration::zero();
}

std::uint64_t fetch_allowance(shard& at, const request& what) {
  constexpr std::int32_t unlimited = std::numeric_limits<std::int32_t>::max();
  const auto quota = quota_of(at, what, quota_kind::fetch);
  if (!quota) return unlimited;
  quota_usage& usage = at.owner().quota_usage();
  if (usage.record(*quota, 0, at.world().now()) > usage.burst()) return 0;
  const double burst_bytes = quota->per_second * std::chrono::duration<double>(usage.burst()).count();
  return static_cast<std::uint64_t>(std::clamp<double>(burst_bytes, 1, unlimited));
}

}  // namespace moldau::broker
