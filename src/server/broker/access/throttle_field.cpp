#include "server/broker/access/throttle_field.hpp"

#include <cstdint>
#include <optional>
#include <variant>

#include "core/wire/protocol/api_keys.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::api_key;

/// The version from which `throttle_time_ms` is the response's first field.
std::optional<std::int16_t> throttle_leads_since(api_key key) {
  switch (key) {
    case api_key::add_offsets_to_txn:
    case api_key::add_partitions_to_txn:
    case api_key::add_raft_voter:
    case api_key::alter_client_quotas:
    case api_key::alter_configs:
    case api_key::alter_partition_reassignments:
    case api_key::alter_replica_log_dirs:
    case api_key::alter_share_group_offsets:
    case api_key::alter_user_scram_credentials:
    case api_key::consumer_group_describe:
    case api_key::consumer_group_heartbeat:
    case api_key::create_acls:
    case api_key::create_partitions:
    case api_key::create_topics:
    case api_key::delete_acls:
    case api_key::delete_groups:
    case api_key::delete_records:
    case api_key::delete_share_group_offsets:
    case api_key::delete_topics:
    case api_key::describe_acls:
    case api_key::describe_client_quotas:
    case api_key::describe_cluster:
    case api_key::describe_configs:
    case api_key::describe_log_dirs:
    case api_key::describe_producers:
    case api_key::describe_share_group_offsets:
    case api_key::describe_topic_partitions:
    case api_key::describe_transactions:
    case api_key::describe_user_scram_credentials:
    case api_key::elect_leaders:
    case api_key::end_txn:
    case api_key::fetch:
    case api_key::get_telemetry_subscriptions:
    case api_key::incremental_alter_configs:
    case api_key::init_producer_id:
    case api_key::list_config_resources:
    case api_key::list_partition_reassignments:
    case api_key::list_transactions:
    case api_key::offset_for_leader_epoch:
    case api_key::push_telemetry:
    case api_key::remove_raft_voter:
    case api_key::share_acknowledge:
    case api_key::share_fetch:
    case api_key::share_group_describe:
    case api_key::share_group_heartbeat:
    case api_key::streams_group_describe:
    case api_key::streams_group_heartbeat:
    case api_key::txn_offset_commit:
    case api_key::unregister_broker:
    case api_key::unregister_controller:
    case api_key::update_features:
      return 0;
    case api_key::describe_groups:
    case api_key::find_coordinator:
    case api_key::heartbeat:
    case api_key::leave_group:
    case api_key::list_groups:
    case api_key::sync_group:
      return 1;
    case api_key::join_group:
    case api_key::list_offsets:
      return 2;
    case api_key::metadata:
    case api_key::offset_commit:
    case api_key::offset_fetch:
      return 3;
    default:
      return std::nullopt;
  }
}

}  // namespace

std::byte* find_throttle_field(const request& asked, response& encoded) {
  const auto key = static_cast<api_key>(asked.api_key);
  // The length, the correlation id, and from header version 1 an empty set of tagged fields.
  std::size_t position = wire::protocol::response_header_version(key, asked.api_version) >= 1 ? 9 : 8;
  if (key == api_key::offset_delete) {
    position += sizeof(std::int16_t);
  } else if (const auto since = throttle_leads_since(key); !since || asked.api_version < *since) {
    return nullptr;
  }
  auto* head = encoded.chunks.empty() ? nullptr : std::get_if<shared_bytes>(&encoded.chunks.front());
  if (head == nullptr || head->size() < position + sizeof(std::int32_t)) return nullptr;
  return head->writable().data() + position;
}

}  // namespace moldau::broker
