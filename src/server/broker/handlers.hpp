#pragma once

#include "core/rt/task.hpp"
#include "server/broker/request.hpp"

namespace moldau::wire::protocol {
struct fetch_request;
}

namespace moldau::broker {

class shard;

// One handler an API, each in its own file in handlers/: parse, authorize, validate, act, answer.
rt::task<answer> add_offsets_to_txn(shard& at, request& what);
rt::task<answer> add_partitions_to_txn(shard& at, request& what);
rt::task<answer> add_raft_voter(shard& at, request& what);
rt::task<answer> allocate_producer_ids(shard& at, request& what);
rt::task<answer> alter_client_quotas(shard& at, request& what);
rt::task<answer> alter_configs(shard& at, request& what);
rt::task<answer> alter_partition(shard& at, request& what);
rt::task<answer> alter_partition_reassignments(shard& at, request& what);
rt::task<answer> alter_replica_log_dirs(shard& at, request& what);
rt::task<answer> alter_share_group_offsets(shard& at, request& what);
rt::task<answer> alter_user_scram_credentials(shard& at, request& what);
rt::task<answer> api_versions(shard& at, request& what);
rt::task<answer> assign_replicas_to_dirs(shard& at, request& what);
rt::task<answer> begin_quorum_epoch(shard& at, request& what);
rt::task<answer> broker_heartbeat(shard& at, request& what);
rt::task<answer> broker_registration(shard& at, request& what);
rt::task<answer> consumer_group_describe(shard& at, request& what);
rt::task<answer> consumer_group_heartbeat(shard& at, request& what);
rt::task<answer> controller_registration(shard& at, request& what);
rt::task<answer> create_acls(shard& at, request& what);
rt::task<answer> create_delegation_token(shard& at, request& what);
rt::task<answer> create_partitions(shard& at, request& what);
rt::task<answer> create_topics(shard& at, request& what);
rt::task<answer> delete_acls(shard& at, request& what);
rt::task<answer> delete_groups(shard& at, request& what);
rt::task<answer> delete_records(shard& at, request& what);
rt::task<answer> delete_share_group_offsets(shard& at, request& what);
rt::task<answer> delete_share_group_state(shard& at, request& what);
rt::task<answer> delete_topics(shard& at, request& what);
rt::task<answer> describe_acls(shard& at, request& what);
rt::task<answer> describe_client_quotas(shard& at, request& what);
rt::task<answer> describe_cluster(shard& at, request& what);
rt::task<answer> describe_configs(shard& at, request& what);
rt::task<answer> describe_delegation_token(shard& at, request& what);
rt::task<answer> describe_groups(shard& at, request& what);
rt::task<answer> describe_log_dirs(shard& at, request& what);
rt::task<answer> describe_producers(shard& at, request& what);
rt::task<answer> describe_quorum(shard& at, request& what);
rt::task<answer> describe_share_group_offsets(shard& at, request& what);
rt::task<answer> describe_topic_partitions(shard& at, request& what);
rt::task<answer> describe_transactions(shard& at, request& what);
rt::task<answer> describe_user_scram_credentials(shard& at, request& what);
rt::task<answer> elect_leaders(shard& at, request& what);
rt::task<answer> end_quorum_epoch(shard& at, request& what);
rt::task<answer> end_txn(shard& at, request& what);
rt::task<answer> envelope(shard& at, request& what);
rt::task<answer> expire_delegation_token(shard& at, request& what);
rt::task<answer> fetch(shard& at, request& what);
rt::task<answer> fetch_snapshot(shard& at, request& what);
rt::task<answer> find_coordinator(shard& at, request& what);
rt::task<answer> heartbeat(shard& at, request& what);
rt::task<answer> incremental_alter_configs(shard& at, request& what);
rt::task<answer> init_producer_id(shard& at, request& what);
rt::task<answer> initialize_share_group_state(shard& at, request& what);
rt::task<answer> join_group(shard& at, request& what);
rt::task<answer> leave_group(shard& at, request& what);
rt::task<answer> list_config_resources(shard& at, request& what);
rt::task<answer> list_groups(shard& at, request& what);
rt::task<answer> list_offsets(shard& at, request& what);
rt::task<answer> list_partition_reassignments(shard& at, request& what);
rt::task<answer> list_transactions(shard& at, request& what);
rt::task<answer> metadata(shard& at, request& what);
rt::task<answer> offset_commit(shard& at, request& what);
rt::task<answer> offset_delete(shard& at, request& what);
rt::task<answer> offset_fetch(shard& at, request& what);
rt::task<answer> offset_for_leader_epoch(shard& at, request& what);
rt::task<answer> produce(shard& at, request& what);
rt::task<answer> read_share_group_state(shard& at, request& what);
rt::task<answer> read_share_group_state_summary(shard& at, request& what);
rt::task<answer> remove_raft_voter(shard& at, request& what);
rt::task<answer> renew_delegation_token(shard& at, request& what);
rt::task<answer> sasl_authenticate(shard& at, request& what);
rt::task<answer> sasl_handshake(shard& at, request& what);
rt::task<answer> share_acknowledge(shard& at, request& what);
rt::task<answer> share_fetch(shard& at, request& what);
rt::task<answer> share_group_describe(shard& at, request& what);
rt::task<answer> share_group_heartbeat(shard& at, request& what);
rt::task<answer> streams_group_describe(shard& at, request& what);
rt::task<answer> streams_group_heartbeat(shard& at, request& what);
rt::task<answer> sync_group(shard& at, request& what);
rt::task<answer> txn_offset_commit(shard& at, request& what);
rt::task<answer> unregister_broker(shard& at, request& what);
rt::task<answer> unregister_controller(shard& at, request& what);
rt::task<answer> update_features(shard& at, request& what);
rt::task<answer> update_raft_voter(shard& at, request& what);
rt::task<answer> vote(shard& at, request& what);
rt::task<answer> write_share_group_state(shard& at, request& what);
rt::task<answer> write_txn_markers(shard& at, request& what);

/// Fetch as controllers serve it.
rt::task<answer> fetch_metadata(shard& at, request& what, wire::protocol::fetch_request& message);

}  // namespace moldau::broker
