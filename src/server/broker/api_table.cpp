#include "server/broker/api_table.hpp"

#include <algorithm>
#include <initializer_list>

#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_request.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_response.hpp"
#include "core/wire/protocol/begin_quorum_epoch_request.hpp"
#include "core/wire/protocol/begin_quorum_epoch_response.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"
#include "core/wire/protocol/describe_client_quotas_request.hpp"
#include "core/wire/protocol/describe_client_quotas_response.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/end_quorum_epoch_request.hpp"
#include "core/wire/protocol/end_quorum_epoch_response.hpp"
#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "core/wire/protocol/fetch_snapshot_request.hpp"
#include "core/wire/protocol/fetch_snapshot_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "core/wire/protocol/unregister_controller_request.hpp"
#include "core/wire/protocol/unregister_controller_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "core/wire/protocol/update_raft_voter_request.hpp"
#include "core/wire/protocol/update_raft_voter_response.hpp"
#include "core/wire/protocol/vote_request.hpp"
#include "core/wire/protocol/vote_response.hpp"
#include "server/broker/error_responses.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {
namespace descriptors {

using namespace privileges;
using namespace wire::protocol;

constexpr access_rule open_to_all = access_rule::open_to_all();
constexpr access_rule on_cluster(privilege needed) {
  return access_rule::on_cluster(needed);
}
constexpr access_rule per_resource(std::initializer_list<privilege> checked) {
  return access_rule::per_resource(checked);
}

// The rules are Apache Kafka's. tests/interop/access_test.py compares them, and needs a case for each API.
constexpr api_entry all[] = {
    {api_key::produce, &produce, per_resource({write_topic, write_transaction, alter_cluster})},
    {api_key::fetch, &fetch, per_resource({read_topic, cluster_action})},
    {api_key::list_offsets, &list_offsets, per_resource({describe_topic})},
    {api_key::metadata, &metadata, per_resource({describe_topic, create_topic, create_in_cluster, inspect_cluster})},
    {api_key::offset_commit, &offset_commit, per_resource({read_group, read_topic})},
    {api_key::offset_fetch, &offset_fetch, per_resource({describe_group, describe_topic})},
    {api_key::find_coordinator, &find_coordinator,
     per_resource({describe_group, describe_transaction, cluster_action})},
    {api_key::join_group, &join_group, per_resource({read_group})},
    {api_key::heartbeat, &heartbeat, per_resource({read_group})},
    {api_key::leave_group, &leave_group, per_resource({read_group})},
    {api_key::sync_group, &sync_group, per_resource({read_group})},
    {api_key::describe_groups, &describe_groups, per_resource({describe_group})},
    {api_key::list_groups, &list_groups, per_resource({inspect_cluster, describe_group})},
    {api_key::sasl_handshake, &sasl_handshake, open_to_all},
    {api_key::api_versions, &api_versions, open_to_all},
    {api_key::create_topics, &create_topics, per_resource({create_in_cluster, create_topic, describe_topic_configs}),
     forwarding::always, errors_of<create_topics_request, create_topics_response>},
    {api_key::delete_topics, &delete_topics, per_resource({delete_in_cluster, delete_topic, describe_topic}),
     forwarding::always, errors_of<delete_topics_request, delete_topics_response>},
    {api_key::delete_records, &delete_records, per_resource({delete_topic})},
    {api_key::init_producer_id, &init_producer_id, per_resource({idempotent_write, write_topic, write_transaction})},
    {api_key::offset_for_leader_epoch, &offset_for_leader_epoch, per_resource({cluster_action, describe_topic})},
    {api_key::add_partitions_to_txn, &add_partitions_to_txn,
     per_resource({write_transaction, write_topic, cluster_action})},
    {api_key::add_offsets_to_txn, &add_offsets_to_txn, per_resource({write_transaction, read_group})},
    {api_key::end_txn, &end_txn, per_resource({write_transaction})},
    {api_key::write_txn_markers, &write_txn_markers, per_resource({alter_cluster, cluster_action})},
    {api_key::txn_offset_commit, &txn_offset_commit, per_resource({write_transaction, read_group, read_topic})},
    {api_key::describe_acls, &describe_acls, on_cluster(inspect_cluster), forwarding::never,
     errors_of<describe_acls_request, describe_acls_response>},
    {api_key::create_acls, &create_acls, on_cluster(alter_cluster), forwarding::always,
     errors_of<create_acls_request, create_acls_response>},
    {api_key::delete_acls, &delete_acls, on_cluster(alter_cluster), forwarding::always,
     errors_of<delete_acls_request, delete_acls_response>},
    {api_key::describe_configs, &describe_configs,
     per_resource({describe_topic_configs, describe_group_configs, describe_cluster_configs})},
    {api_key::alter_configs, &alter_configs,
     per_resource({alter_topic_configs, alter_group_configs, alter_cluster_configs}), forwarding::by_handler,
     errors_of<alter_configs_request, alter_configs_response>},
    {api_key::alter_replica_log_dirs, &alter_replica_log_dirs, on_cluster(alter_cluster), forwarding::never,
     errors_of<alter_replica_log_dirs_request, alter_replica_log_dirs_response>},
    {api_key::describe_log_dirs, &describe_log_dirs, on_cluster(inspect_cluster), forwarding::never,
     errors_of<describe_log_dirs_request, describe_log_dirs_response>},
    {api_key::sasl_authenticate, &sasl_authenticate, open_to_all},
    {api_key::create_partitions, &create_partitions, per_resource({alter_topic}), forwarding::always,
     errors_of<create_partitions_request, create_partitions_response>},
    {api_key::create_delegation_token, &create_delegation_token, open_to_all},
    {api_key::renew_delegation_token, &renew_delegation_token, open_to_all},
    {api_key::expire_delegation_token, &expire_delegation_token, open_to_all},
    {api_key::describe_delegation_token, &describe_delegation_token, open_to_all},
    {api_key::delete_groups, &delete_groups, per_resource({delete_group})},
    {api_key::elect_leaders, &elect_leaders, on_cluster(alter_cluster), forwarding::always,
     errors_of<elect_leaders_request, elect_leaders_response>},
    {api_key::incremental_alter_configs, &incremental_alter_configs,
     per_resource({alter_topic_configs, alter_group_configs, alter_cluster_configs, cluster_action}),
     forwarding::by_handler, errors_of<incremental_alter_configs_request, incremental_alter_configs_response>},
    {api_key::alter_partition_reassignments, &alter_partition_reassignments, on_cluster(alter_cluster),
     forwarding::always, errors_of<alter_partition_reassignments_request, alter_partition_reassignments_response>},
    {api_key::list_partition_reassignments, &list_partition_reassignments, on_cluster(inspect_cluster),
     forwarding::always, errors_of<list_partition_reassignments_request, list_partition_reassignments_response>},
    {api_key::offset_delete, &offset_delete, per_resource({delete_group, read_topic})},
    {api_key::describe_client_quotas, &describe_client_quotas, on_cluster(describe_cluster_configs), forwarding::never,
     errors_of<describe_client_quotas_request, describe_client_quotas_response>},
    {api_key::alter_client_quotas, &alter_client_quotas, on_cluster(alter_cluster_configs), forwarding::always,
     errors_of<alter_client_quotas_request, alter_client_quotas_response>},
    {api_key::describe_user_scram_credentials, &describe_user_scram_credentials, on_cluster(inspect_cluster),
     forwarding::never, errors_of<describe_user_scram_credentials_request, describe_user_scram_credentials_response>},
    {api_key::alter_user_scram_credentials, &alter_user_scram_credentials, on_cluster(alter_cluster),
     forwarding::by_handler, errors_of<alter_user_scram_credentials_request, alter_user_scram_credentials_response>},
    {api_key::vote, &vote, on_cluster(cluster_action), forwarding::never, errors_of<vote_request, vote_response>},
    {api_key::begin_quorum_epoch, &begin_quorum_epoch, on_cluster(cluster_action), forwarding::never,
     errors_of<begin_quorum_epoch_request, begin_quorum_epoch_response>},
    {api_key::end_quorum_epoch, &end_quorum_epoch, on_cluster(cluster_action), forwarding::never,
     errors_of<end_quorum_epoch_request, end_quorum_epoch_response>},
    {api_key::describe_quorum, &describe_quorum, on_cluster(inspect_cluster), forwarding::by_handler,
     errors_of<describe_quorum_request, describe_quorum_response>},
    {api_key::alter_partition, &alter_partition, on_cluster(cluster_action), forwarding::never,
     errors_of<alter_partition_request, alter_partition_response>},
    {api_key::update_features, &update_features, on_cluster(alter_cluster), forwarding::always,
     errors_of<update_features_request, update_features_response>},
    {api_key::envelope, &envelope, on_cluster(cluster_action), forwarding::never,
     errors_of<envelope_request, envelope_response>},
    {api_key::fetch_snapshot, &fetch_snapshot, on_cluster(cluster_action), forwarding::never,
     errors_of<fetch_snapshot_request, fetch_snapshot_response>},
    {api_key::describe_cluster, &describe_cluster,
     per_resource({inspect_cluster, alter_cluster, cluster_action, describe_cluster_configs, describe_group})},
    {api_key::describe_producers, &describe_producers, per_resource({read_topic})},
    {api_key::broker_registration, &broker_registration, on_cluster(cluster_action), forwarding::never,
     errors_of<broker_registration_request, broker_registration_response>},
    {api_key::broker_heartbeat, &broker_heartbeat, on_cluster(cluster_action), forwarding::never,
     errors_of<broker_heartbeat_request, broker_heartbeat_response>},
    {api_key::unregister_broker, &unregister_broker, on_cluster(alter_cluster), forwarding::always,
     errors_of<unregister_broker_request, unregister_broker_response>},
    {api_key::describe_transactions, &describe_transactions, per_resource({describe_transaction, describe_topic})},
    {api_key::list_transactions, &list_transactions, per_resource({describe_transaction})},
    {api_key::allocate_producer_ids, &allocate_producer_ids, on_cluster(cluster_action), forwarding::never,
     errors_of<allocate_producer_ids_request, allocate_producer_ids_response>},
    {api_key::consumer_group_heartbeat, &consumer_group_heartbeat, per_resource({read_group, describe_topic})},
    {api_key::consumer_group_describe, &consumer_group_describe, per_resource({describe_group, describe_topic})},
    {api_key::controller_registration, &controller_registration, on_cluster(cluster_action), forwarding::never,
     errors_of<controller_registration_request, controller_registration_response>},
    {api_key::assign_replicas_to_dirs, &assign_replicas_to_dirs, on_cluster(cluster_action), forwarding::never,
     errors_of<assign_replicas_to_dirs_request, assign_replicas_to_dirs_response>},
    {api_key::list_config_resources, &list_config_resources, on_cluster(describe_cluster_configs), forwarding::never,
     errors_of<list_config_resources_request, list_config_resources_response>},
    {api_key::describe_topic_partitions, &describe_topic_partitions, per_resource({describe_topic})},
    {api_key::share_group_heartbeat, &share_group_heartbeat, per_resource({read_group, describe_topic})},
    {api_key::share_group_describe, &share_group_describe, per_resource({describe_group, describe_topic})},
    {api_key::share_fetch, &share_fetch, per_resource({read_group, read_topic})},
    {api_key::share_acknowledge, &share_acknowledge, per_resource({read_group, read_topic})},
    {api_key::add_raft_voter, &add_raft_voter, on_cluster(alter_cluster), forwarding::by_handler,
     errors_of<add_raft_voter_request, add_raft_voter_response>},
    {api_key::remove_raft_voter, &remove_raft_voter, on_cluster(alter_cluster), forwarding::by_handler,
     errors_of<remove_raft_voter_request, remove_raft_voter_response>},
    {api_key::update_raft_voter, &update_raft_voter, on_cluster(cluster_action), forwarding::never,
     errors_of<update_raft_voter_request, update_raft_voter_response>},
    {api_key::initialize_share_group_state, &initialize_share_group_state, per_resource({cluster_action})},
    {api_key::read_share_group_state, &read_share_group_state, per_resource({cluster_action})},
    {api_key::write_share_group_state, &write_share_group_state, per_resource({cluster_action})},
    {api_key::delete_share_group_state, &delete_share_group_state, per_resource({cluster_action})},
    {api_key::read_share_group_state_summary, &read_share_group_state_summary, per_resource({cluster_action})},
    {api_key::streams_group_heartbeat, &streams_group_heartbeat, per_resource({read_group, describe_topic})},
    {api_key::streams_group_describe, &streams_group_describe, per_resource({describe_group, describe_topic})},
    {api_key::describe_share_group_offsets, &describe_share_group_offsets,
     per_resource({describe_group, describe_topic})},
    {api_key::alter_share_group_offsets, &alter_share_group_offsets, per_resource({read_group, read_topic})},
    {api_key::delete_share_group_offsets, &delete_share_group_offsets, per_resource({delete_group, read_topic})},
    {api_key::unregister_controller, &unregister_controller, on_cluster(alter_cluster), forwarding::always,
     errors_of<unregister_controller_request, unregister_controller_response>},
};

constexpr bool is_complete(const api_entry& api) {
  if (api.forwarded != forwarding::never && !(api.info().broker && api.info().controller)) return false;
  const auto& whole = api.access.for_whole_request();
  if (whole && whole->resource != metadata::acl_resource::cluster) return false;
  return api.errors != nullptr || (api.forwarded == forwarding::never && !whole);
}

static_assert(std::ranges::is_sorted(all, {}, &api_entry::key));
static_assert(std::ranges::all_of(all, is_complete));

}  // namespace descriptors
}  // namespace

std::span<const api_entry> served_apis() {
  return descriptors::all;
}

const api_entry* find_served_api(std::int16_t key) {
  const auto wanted = static_cast<wire::protocol::api_key>(key);
  const auto* found = std::ranges::find(descriptors::all, wanted, &api_entry::key);
  return found == std::ranges::end(descriptors::all) ? nullptr : found;
}

}  // namespace moldau::broker
