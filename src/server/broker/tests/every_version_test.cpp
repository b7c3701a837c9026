#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <set>
#include <string>

#include "core/wire/protocol/add_offsets_to_txn_request.hpp"
#include "core/wire/protocol/add_offsets_to_txn_response.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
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
#include "core/wire/protocol/alter_replica_log_dirs_request.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_response.hpp"
#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/api_versions_request.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_request.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_response.hpp"
#include "core/wire/protocol/begin_quorum_epoch_request.hpp"
#include "core/wire/protocol/begin_quorum_epoch_response.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/consumer_group_describe_request.hpp"
#include "core/wire/protocol/consumer_group_describe_response.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_request.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_response.hpp"
#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/create_delegation_token_request.hpp"
#include "core/wire/protocol/create_delegation_token_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/delete_groups_request.hpp"
#include "core/wire/protocol/delete_groups_response.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/delete_share_group_offsets_request.hpp"
#include "core/wire/protocol/delete_share_group_offsets_response.hpp"
#include "core/wire/protocol/delete_share_group_state_request.hpp"
#include "core/wire/protocol/delete_share_group_state_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"
#include "core/wire/protocol/describe_client_quotas_request.hpp"
#include "core/wire/protocol/describe_client_quotas_response.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/describe_delegation_token_request.hpp"
#include "core/wire/protocol/describe_delegation_token_response.hpp"
#include "core/wire/protocol/describe_groups_request.hpp"
#include "core/wire/protocol/describe_groups_response.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "core/wire/protocol/describe_producers_request.hpp"
#include "core/wire/protocol/describe_producers_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "core/wire/protocol/describe_topic_partitions_request.hpp"
#include "core/wire/protocol/describe_topic_partitions_response.hpp"
#include "core/wire/protocol/describe_transactions_request.hpp"
#include "core/wire/protocol/describe_transactions_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/end_quorum_epoch_request.hpp"
#include "core/wire/protocol/end_quorum_epoch_response.hpp"
#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "core/wire/protocol/expire_delegation_token_request.hpp"
#include "core/wire/protocol/expire_delegation_token_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/fetch_snapshot_request.hpp"
#include "core/wire/protocol/fetch_snapshot_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/heartbeat_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/initialize_share_group_state_request.hpp"
#include "core/wire/protocol/initialize_share_group_state_response.hpp"
#include "core/wire/protocol/join_group_request.hpp"
#include "core/wire/protocol/join_group_response.hpp"
#include "core/wire/protocol/leave_group_request.hpp"
#include "core/wire/protocol/leave_group_response.hpp"
#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"
#include "core/wire/protocol/list_groups_request.hpp"
#include "core/wire/protocol/list_groups_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "core/wire/protocol/list_transactions_request.hpp"
#include "core/wire/protocol/list_transactions_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/offset_commit_request.hpp"
#include "core/wire/protocol/offset_commit_response.hpp"
#include "core/wire/protocol/offset_delete_request.hpp"
#include "core/wire/protocol/offset_delete_response.hpp"
#include "core/wire/protocol/offset_fetch_request.hpp"
#include "core/wire/protocol/offset_fetch_response.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_request.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_response.hpp"
#include "core/wire/protocol/read_share_group_state_request.hpp"
#include "core/wire/protocol/read_share_group_state_response.hpp"
#include "core/wire/protocol/read_share_group_state_summary_request.hpp"
#include "core/wire/protocol/read_share_group_state_summary_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/renew_delegation_token_request.hpp"
#include "core/wire/protocol/renew_delegation_token_response.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "core/wire/protocol/share_group_describe_request.hpp"
#include "core/wire/protocol/share_group_describe_response.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "core/wire/protocol/streams_group_describe_request.hpp"
#include "core/wire/protocol/streams_group_describe_response.hpp"
#include "core/wire/protocol/streams_group_heartbeat_request.hpp"
#include "core/wire/protocol/streams_group_heartbeat_response.hpp"
#include "core/wire/protocol/sync_group_request.hpp"
#include "core/wire/protocol/sync_group_response.hpp"
#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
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
#include "core/wire/protocol/write_share_group_state_request.hpp"
#include "core/wire/protocol/write_share_group_state_response.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/broker/dispatch.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

using testing::broker_fixture;
using testing::test_client;
namespace protocol = wire::protocol;

/// Every API that is announced, at every version, with a request that makes the response hold as much as it can: what a
/// version has no field for must be left out, or the connection is closed instead of an answer.
class EveryVersionTest : public broker_fixture {
 public:
  EveryVersionTest() {
    start(
        "group.initial.rebalance.delay.ms=0\ntransaction.state.log.num.partitions=1\n"
        "share.coordinator.state.topic.num.partitions=1\n"
        "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n");
    protocol::create_topics_request request;
    auto& wanted = request.topics.emplace_back();
    wanted.name = "t";
    wanted.num_partitions = 2;
    wanted.replication_factor = 1;
    topic_ = ask<protocol::create_topics_response>(request, 7).message.topics.front().topic_id;
    EXPECT_EQ(produce_values("t", {"a", "b"}).error, errc::none);
    static_member();
  }

  /// Asks `fill(request, version)` at each version that the broker announces.
  template <typename Request, typename Response>
  void check(const std::function<void(Request&, std::int16_t)>& fill) {
    for (const api_entry& api : served_apis()) {
      if (static_cast<std::int16_t>(api.key) != Request::api_key) continue;
      checked_.insert(api.key);
      const auto& info = protocol::info(api.key);
      for (std::int16_t version = api.min_version(); version <= api.max_version; ++version) {
        Request request;
        fill(request, version);
        if (info.broker) check_one<Response>(request, version, 9092);
        if (info.controller) check_one<Response>(request, version, 9093);
      }
    }
  }
  template <typename Response, typename Request>
  void check_one(const Request& request, std::int16_t version, std::uint16_t port) {
    const auto key = static_cast<protocol::api_key>(Request::api_key);
    SCOPED_TRACE(std::string(protocol::info(key).name) + " v" + std::to_string(version) + " on port " +
                 std::to_string(port));
    shared_bytes room = shared_bytes::allocate(request.encoded_size(version));
    wire::writer to(room.writable());
    request.encode(to, version);
    ASSERT_TRUE(to.status()) << to.status().error().message;
    const auto reply = on_client(call<Response>(request, version, port));
    ASSERT_TRUE(reply) << reply.error().message;
    const std::size_t header = 4 + (protocol::response_header_version(key, version) >= 1 ? 1 : 0);
    EXPECT_EQ(reply->message.encoded_size(version) + header, reply->frame.size());
  }

  std::string_view text(std::string_view before, std::int16_t version) {
    return texts_.emplace_back(std::string(before) + std::to_string(version));
  }

  topic_id topic_;
  std::string member_;
  std::set<protocol::api_key> checked_;

 private:
  void static_member() {
    protocol::find_coordinator_request find;
    find.coordinator_keys = {"g"};
    ask<protocol::find_coordinator_response>(find, 4);
    protocol::join_group_request join;
    join.group_id = "g";
    join.session_timeout_ms = 45'000;
    join.rebalance_timeout_ms = 60'000;
    join.group_instance_id = "instance";
    join.protocol_type = "consumer";
    join.protocols.push_back({.name = "range", .metadata = as_bytes(std::string_view("m"))});
    const auto joined = ask<protocol::join_group_response>(join, 9);
    EXPECT_EQ(joined.message.error_code, errc::none);
    member_ = joined.message.member_id;
    protocol::sync_group_request sync;
    sync.group_id = "g";
    sync.generation_id = joined.message.generation_id;
    sync.member_id = member_;
    sync.group_instance_id = "instance";
    sync.protocol_type = "consumer";
    sync.protocol_name = "range";
    sync.assignments.push_back({.member_id = member_, .assignment = as_bytes(std::string_view("a"))});
    EXPECT_EQ(ask<protocol::sync_group_response>(sync, 5).message.error_code, errc::none);
  }

  std::deque<std::string> texts_;
};

TEST_F(EveryVersionTest, IsAnsweredInItsOwnFormat) {
  using namespace protocol;
  check<api_versions_request, api_versions_response>([](auto& r, std::int16_t v) {
    if (v < 3) return;
    r.client_software_name = "test";
    r.client_software_version = "1";
  });

  // Topics and their records.
  const shared_bytes batch = testing::batch_of({"x"}, client_.wall_ms());
  check<protocol::produce_request, produce_response>([&](auto& r, std::int16_t v) {
    r.acks = -1;
    r.timeout_ms = 1000;
    auto& topic = r.topic_data.emplace_back();
    if (v >= 13) {
      topic.topic_id = topic_;
    } else {
      topic.name = "t";
    }
    for (const int partition : {0, 7}) {
      auto& to = topic.partition_data.emplace_back();
      to.index = partition_id(partition);
      to.records = batch.view();
    }
  });
  for (const int isolation : {0, 1}) {
    check<fetch_request, fetch_response>([&](auto& r, std::int16_t v) {
      r.isolation_level = static_cast<std::int8_t>(isolation);
      if (v >= 7) r.session_epoch = 0;
      auto& topic = r.topics.emplace_back();
      if (v >= 13) {
        topic.topic_id = topic_;
      } else {
        topic.topic = "t";
      }
      for (const int partition : {0, 7}) {
        auto& from = topic.partitions.emplace_back();
        from.partition = partition_id(partition);
        from.partition_max_bytes = 1000;
        if (v >= 12) from.last_fetched_epoch = leader_epoch(0);
      }
    });
  }
  check<fetch_request, fetch_response>([](auto& r, std::int16_t v) {
    r.max_bytes = 1 << 20;
    if (v >= 7) r.session_epoch = -1;
    auto& topic = r.topics.emplace_back();
    if (v >= 13) topic.topic_id = metadata_topic_id;
    auto& from = topic.partitions.emplace_back();
    if (v >= 9) from.current_leader_epoch = leader_epoch(1);
    if (v >= 12) from.last_fetched_epoch = leader_epoch(0);
  });
  check<fetch_snapshot_request, fetch_snapshot_response>([](auto& r, std::int16_t) {
    auto& topic = r.topics.emplace_back();
    topic.name = "__cluster_metadata";
    topic.partitions.emplace_back().current_leader_epoch = leader_epoch(1);
  });
  check<list_offsets_request, list_offsets_response>([](auto& r, std::int16_t) {
    r.replica_id = no_broker;
    auto& topic = r.topics.emplace_back();
    topic.name = "t";
    for (const int partition : {0, 7}) {
      for (const int timestamp : {0, -1, -2, -3, -4, -5, -6}) {
        topic.partitions.push_back({.partition_index = partition_id(partition), .timestamp = timestamp});
      }
    }
  });
  check<metadata_request, metadata_response>([&](auto& r, std::int16_t v) {
    if (v >= 4) r.allow_auto_topic_creation = false;
    if (v >= 8) r.include_topic_authorized_operations = true;
    if (v >= 8 && v <= 10) r.include_cluster_authorized_operations = true;
    r.topics->emplace_back().name = "t";
    r.topics->emplace_back().name = "no-such";
    r.topics->emplace_back().name = "no such";
    if (v < 10) return;
    for (const topic_id& id : {topic_, topic_id(uuid(std::array<std::byte, 16>{std::byte{1}}))}) {
      auto& by_id = r.topics->emplace_back();
      by_id.name = std::nullopt;
      by_id.topic_id = id;
    }
  });
  check<metadata_request, metadata_response>([](auto& r, std::int16_t v) {
    if (v > 0) r.topics = std::nullopt;
  });
  check<delete_records_request, delete_records_response>([](auto& r, std::int16_t) {
    auto& topic = r.topics.emplace_back();
    topic.name = "t";
    for (const int partition : {0, 7}) {
      topic.partitions.push_back({.partition_index = partition_id(partition), .offset = offset(1)});
    }
  });
  check<offset_for_leader_epoch_request, offset_for_leader_epoch_response>([](auto& r, std::int16_t) {
    auto& topic = r.topics.emplace_back();
    topic.topic = "t";
    for (const int partition : {0, 7}) {
      topic.partitions.push_back({.partition = partition_id(partition), .leader_epoch = leader_epoch(0)});
    }
  });
  check<describe_producers_request, describe_producers_response>([](auto& r, std::int16_t) {
    r.topics.push_back({.name = "t", .partition_indexes = {partition_id(0), partition_id(7)}});
    r.topics.push_back({.name = "no such", .partition_indexes = {partition_id(0)}});
  });
  check<describe_topic_partitions_request, describe_topic_partitions_response>([](auto& r, std::int16_t) {
    r.response_partition_limit = 1;
    r.topics.push_back({.name = "t"});
    r.topics.push_back({.name = "no-such"});
  });
  check<describe_log_dirs_request, describe_log_dirs_response>([](auto& r, std::int16_t) { r.topics = std::nullopt; });
  check<init_producer_id_request, init_producer_id_response>([](auto& r, std::int16_t) {
    r.transactional_id = std::nullopt;
    r.transaction_timeout_ms = 1000;
  });

  // Groups.
  check<find_coordinator_request, find_coordinator_response>([](auto& r, std::int16_t v) {
    if (v >= 4) {
      r.coordinator_keys = {"g"};
    } else {
      r.key = "g";
    }
  });
  check<find_coordinator_request, find_coordinator_response>([](auto& r, std::int16_t v) {
    if (v >= 1) r.key_type = 1;
    if (v >= 4) r.coordinator_keys = {"g"};
  });
  check<join_group_request, join_group_response>([&](auto& r, std::int16_t v) {
    r.group_id = text("join-", v);
    r.session_timeout_ms = 45'000;
    if (v >= 1) r.rebalance_timeout_ms = 60'000;
    if (v >= 5) r.group_instance_id = "instance";
    r.protocol_type = "consumer";
    r.protocols.push_back({.name = "range", .metadata = as_bytes(std::string_view("m"))});
  });
  check<join_group_request, join_group_response>([&](auto& r, std::int16_t) { r.group_id = ""; });
  for (const std::string_view group : {"g", "no-such"}) {
    check<sync_group_request, sync_group_response>([&](auto& r, std::int16_t v) {
      r.group_id = group;
      r.generation_id = 1;
      r.member_id = member_;
      if (v >= 5) {
        r.protocol_type = "consumer";
        r.protocol_name = "range";
      }
    });
    check<heartbeat_request, heartbeat_response>([&](auto& r, std::int16_t) {
      r.group_id = group;
      r.generation_id = 1;
      r.member_id = member_;
    });
    check<describe_groups_request, describe_groups_response>([&](auto& r, std::int16_t v) {
      r.groups = {group};
      if (v >= 3) r.include_authorized_operations = true;
    });
    check<offset_commit_request, offset_commit_response>([&](auto& r, std::int16_t v) {
      r.group_id = group;
      r.generation_id_or_member_epoch = 1;
      r.member_id = member_;
      auto& topic = r.topics.emplace_back();
      if (v >= 10) {
        topic.topic_id = topic_;
      } else {
        topic.name = "t";
      }
      for (const int partition : {0, 7}) {
        topic.partitions.push_back(
            {.partition_index = partition_id(partition), .committed_offset = offset(1), .committed_metadata = "x"});
      }
    });
    for (const bool all : {false, true}) {
      check<offset_fetch_request, offset_fetch_response>([&](auto& r, std::int16_t v) {
        if (v < 8) {
          r.group_id = group;
          if (all && v >= 2) {
            r.topics = std::nullopt;
          } else {
            r.topics->push_back({.name = "t", .partition_indexes = {partition_id(0), partition_id(7)}});
          }
          return;
        }
        auto& wanted = r.groups.emplace_back();
        wanted.group_id = group;
        if (all) {
          wanted.topics = std::nullopt;
        } else if (v >= 10) {
          wanted.topics->push_back({.topic_id = topic_, .partition_indexes = {partition_id(0), partition_id(7)}});
          wanted.topics->push_back({.topic_id = topic_id(uuid(std::array<std::byte, 16>{std::byte{1}})),
                                    .partition_indexes = {partition_id(0)}});
        } else {
          wanted.topics->push_back({.name = "t", .partition_indexes = {partition_id(0), partition_id(7)}});
        }
      });
    }
    check<offset_delete_request, offset_delete_response>([&](auto& r, std::int16_t) {
      r.group_id = group;
      r.topics.push_back({.name = "t", .partitions = {{.partition_index = partition_id(0)}}});
    });
    check<leave_group_request, leave_group_response>([&](auto& r, std::int16_t v) {
      r.group_id = group;
      if (v < 3) {
        r.member_id = "no-such";
      } else {
        r.members.push_back({.member_id = "", .group_instance_id = "no-such"});
      }
    });
  }
  check<protocol::list_config_resources_request, protocol::list_config_resources_response>([](auto&, std::int16_t) {});
  check<list_groups_request, list_groups_response>([](auto&, std::int16_t) {});
  check<delete_groups_request, delete_groups_response>(
      [](auto& r, std::int16_t) { r.groups_names = {"g", "no-such"}; });

  check<consumer_group_heartbeat_request, consumer_group_heartbeat_response>([&](auto& r, std::int16_t v) {
    r.group_id = "modern";
    r.member_id = text("member-", v);
    r.rebalance_timeout_ms = 60'000;
    r.subscribed_topic_names.emplace().emplace_back("t");
    r.topic_partitions.emplace();
  });
  check<consumer_group_describe_request, consumer_group_describe_response>([](auto& r, std::int16_t) {
    r.group_ids = {"modern", "g", "no-such"};
    r.include_authorized_operations = true;
  });

  // Share groups.
  const partition_id first(0);
  const partition_id missing(7);
  check<alter_share_group_offsets_request, alter_share_group_offsets_response>(
      [&](auto& r, std::int16_t) { r = {"queue", {{"t", {{first, offset(0)}, {missing, offset(0)}}}}}; });
  check<share_fetch_request, share_fetch_response>([&](auto& r, std::int16_t) {
    r = {.group_id = "queue", .member_id = "m", .max_wait_ms = 500, .max_records = 1};
    r.topics.push_back({topic_, {{first}, {missing}}});
  });
  check<share_acknowledge_request, share_acknowledge_response>(
      [](auto& r, std::int16_t) { r = {.group_id = "queue", .member_id = "m", .share_session_epoch = 1}; });
  check<describe_share_group_offsets_request, describe_share_group_offsets_response>(
      [&](auto& r, std::int16_t) { r.groups = {{"queue", std::nullopt}, {"no-such", {{{"t", {first, missing}}}}}}; });
  check<delete_share_group_offsets_request, delete_share_group_offsets_response>(
      [](auto& r, std::int16_t) { r = {"queue", {{"t"}, {"no-such"}}}; });
  check<share_group_heartbeat_request, share_group_heartbeat_response>(
      [](auto& r, std::int16_t) { r = {.group_id = "queue", .member_id = "m", .subscribed_topic_names = {{"t"}}}; });
  check<share_group_describe_request, share_group_describe_response>(
      [](auto& r, std::int16_t) { r = {{"queue", "g", "no-such"}, true}; });
  check<streams_group_heartbeat_request, streams_group_heartbeat_response>([](auto& r, std::int16_t) {
    r = {.group_id = "app", .member_id = "m", .rebalance_timeout_ms = 1000};
    r.topology.emplace().subtopologies.push_back({.subtopology_id = "0", .source_topics = {"t"}});
    r.active_tasks = r.standby_tasks = r.warmup_tasks.emplace();
  });
  check<streams_group_describe_request, streams_group_describe_response>(
      [](auto& r, std::int16_t) { r = {{"app", "g", "no-such"}, true}; });
  const auto name_partitions = [&](auto& r, std::int16_t) {
    r.group_id = "stored";
    r.topics.push_back({topic_, {{first}, {missing}}});
  };
  check<initialize_share_group_state_request, initialize_share_group_state_response>(name_partitions);
  check<write_share_group_state_request, write_share_group_state_response>(name_partitions);
  check<read_share_group_state_request, read_share_group_state_response>(name_partitions);
  check<read_share_group_state_summary_request, read_share_group_state_summary_response>(name_partitions);
  check<delete_share_group_state_request, delete_share_group_state_response>(
      [&](auto& r, std::int16_t) { r = {"stored", {{topic_, {{first}, {missing}}}}}; });

  // Transactions.
  const auto new_producer = [&](std::string_view id) {
    const init_producer_id_request request{.transactional_id = id, .transaction_timeout_ms = 60'000};
    const auto made = ask<init_producer_id_response>(request, 4).message;
    EXPECT_EQ(made.error_code, errc::none);
    return made.producer_id;
  };
  const producer_id producer = new_producer("x");
  check<init_producer_id_request, init_producer_id_response>([](auto& r, std::int16_t) {
    r.transactional_id = "other";
    r.transaction_timeout_ms = 1000;
  });
  check<add_partitions_to_txn_request, add_partitions_to_txn_response>([&](auto& r, std::int16_t v) {
    const add_partitions_to_txn_request::add_partitions_to_txn_topic topic{.name = "t",
                                                                           .partitions = {partition_id(0)}};
    if (v >= 4) return r.transactions.push_back({.transactional_id = "x", .producer_id = producer, .topics = {topic}});
    r.v3_and_below_transactional_id = "x";
    r.v3_and_below_producer_id = producer;
    r.v3_and_below_topics = {topic};
  });
  check<add_offsets_to_txn_request, add_offsets_to_txn_response>(
      [&](auto& r, std::int16_t) { r = {.transactional_id = "x", .producer_id = producer, .group_id = "g"}; });
  check<txn_offset_commit_request, txn_offset_commit_response>([&](auto& r, std::int16_t) {
    r = {.transactional_id = "x", .group_id = "g", .producer_id = producer};
    r.topics.push_back({.name = "t", .topic_id = topic_, .partitions = {{.partition_index = partition_id(0)}}});
  });
  check<describe_transactions_request, describe_transactions_response>(
      [](auto& r, std::int16_t) { r.transactional_ids = {"x", "no-such"}; });
  check<list_transactions_request, list_transactions_response>(
      [](auto& r, std::int16_t) { r.state_filters = {"Ongoing", "no-such"}; });
  check<end_txn_request, end_txn_response>(
      [&](auto& r, std::int16_t) { r = {.transactional_id = "x", .producer_id = producer}; });
  check<write_txn_markers_request, write_txn_markers_response>([](auto& r, std::int16_t) {
    r.markers.push_back({.topics = {{.name = "t", .partition_indexes = {partition_id(0), partition_id(7)}}}});
  });

  // What an administrator does.
  check<alter_replica_log_dirs_request, alter_replica_log_dirs_response>([](auto& r, std::int16_t) {
    auto& directory = r.dirs.emplace_back();
    directory.path = "/no-such";
    directory.topics.emplace_back().name = "t";
    directory.topics.back().partitions.emplace_back(0);
  });
  check<protocol::create_topics_request, create_topics_response>([&](auto& r, std::int16_t v) {
    for (const std::string_view name : {text("made-", v), std::string_view("t"), std::string_view("no such")}) {
      auto& topic = r.topics.emplace_back();
      topic.name = name;
      topic.num_partitions = 1;
      topic.replication_factor = 1;
      topic.configs.push_back({.name = "retention.ms", .value = "1000"});
    }
  });
  check<delete_topics_request, delete_topics_response>([&](auto& r, std::int16_t v) {
    if (v < 6) {
      r.topic_names = {text("made-", v), "no-such"};
      return;
    }
    r.topics.push_back({.name = text("made-", v), .topic_id = {}});
    r.topics.push_back({.name = std::nullopt, .topic_id = topic_id(uuid(std::array<std::byte, 16>{std::byte{1}}))});
  });
  check<create_partitions_request, create_partitions_response>([](auto& r, std::int16_t v) {
    r.topics.push_back({.name = "t", .count = 3 + v, .assignments = std::nullopt});
    r.topics.push_back({.name = "no-such", .count = 3, .assignments = std::nullopt});
  });
  check<describe_configs_request, describe_configs_response>([](auto& r, std::int16_t v) {
    r.include_synonyms = true;
    if (v >= 3) r.include_documentation = true;
    for (const auto& [type, name] : {std::pair(2, "t"), {2, "no-such"}, {4, "1"}, {4, "2"}, {4, ""}, {8, "1"}}) {
      r.resources.push_back(
          {.resource_type = static_cast<std::int8_t>(type), .resource_name = name, .configuration_keys = std::nullopt});
    }
  });
  check<alter_configs_request, alter_configs_response>([](auto& r, std::int16_t) {
    for (const std::string_view name : {"t", "no-such"}) {
      r.resources.push_back(
          {.resource_type = 2, .resource_name = name, .configs = {{.name = "retention.ms", .value = "5000"}}});
    }
  });
  check<incremental_alter_configs_request, incremental_alter_configs_response>([](auto& r, std::int16_t) {
    for (const std::string_view name : {"t", "no-such"}) {
      r.resources.push_back(
          {.resource_type = 2, .resource_name = name, .configs = {{.name = "retention.ms", .value = "5000"}}});
    }
  });
  check<describe_quorum_request, describe_quorum_response>([](auto& r, std::int16_t) {
    r.topics.push_back({.topic_name = "__cluster_metadata", .partitions = {{.partition_index = partition_id(0)}}});
    r.topics.push_back({.topic_name = "t", .partitions = {{.partition_index = partition_id(0)}}});
  });
  check<update_features_request, update_features_response>(
      [](auto& r, std::int16_t) { r.feature_updates.push_back({.feature = "no.such", .max_version_level = 1}); });
  check<describe_cluster_request, describe_cluster_response>([](auto&, std::int16_t) {});
  check<describe_acls_request, describe_acls_response>([](auto&, std::int16_t) {});
  check<create_acls_request, create_acls_response>([](auto& r, std::int16_t) { r.creations.resize(1); });
  check<delete_acls_request, delete_acls_response>([](auto& r, std::int16_t) { r.filters.resize(1); });
  check<alter_client_quotas_request, alter_client_quotas_response>([](auto& r, std::int16_t) {
    r.entries.push_back({.entity = {{.entity_type = "user", .entity_name = std::nullopt}},
                         .ops = {{.key = "producer_byte_rate", .value = 1e9}}});
  });
  check<describe_client_quotas_request, describe_client_quotas_response>([](auto&, std::int16_t) {});

  check<elect_leaders_request, elect_leaders_response>([](auto& r, std::int16_t) {
    r.topic_partitions.emplace().push_back({.topic = "t", .partitions = {partition_id(0), partition_id(7)}});
  });
  check<alter_partition_reassignments_request, alter_partition_reassignments_response>([](auto& r, std::int16_t) {
    r.topics.push_back({.name = "t", .partitions = {{.partition_index = partition_id(0)}}});
  });
  check<list_partition_reassignments_request, list_partition_reassignments_response>([](auto&, std::int16_t) {});

  // What another broker asks of the controller; some of it as this one.
  const std::int64_t epoch = node_->broker_epoch();
  check<alter_partition_request, alter_partition_response>([&](auto& r, std::int16_t v) {
    r.broker_id = broker_id(1);
    r.broker_epoch = epoch;
    auto& topic = r.topics.emplace_back();
    topic.topic_id = topic_;
    auto& partition = topic.partitions.emplace_back();
    if (v >= 3) {
      partition.new_isr_with_epochs.push_back({.broker_id = broker_id(1), .broker_epoch = epoch});
    } else {
      partition.new_isr.push_back(broker_id(1));
    }
  });
  check<assign_replicas_to_dirs_request, assign_replicas_to_dirs_response>([&](auto& r, std::int16_t) {
    r.broker_id = broker_id(1);
    r.broker_epoch = epoch;
    auto& topic = r.directories.emplace_back().topics.emplace_back();
    topic.topic_id = topic_;
    topic.partitions.push_back({.partition_index = partition_id(7)});
  });
  check<allocate_producer_ids_request, allocate_producer_ids_response>([&](auto& r, std::int16_t) {
    r.broker_id = broker_id(1);
    r.broker_epoch = epoch;
  });
  check<broker_registration_request, broker_registration_response>([](auto& r, std::int16_t) { r.cluster_id = "x"; });
  check<broker_heartbeat_request, broker_heartbeat_response>([](auto& r, std::int16_t) { r.broker_id = broker_id(7); });
  check<controller_registration_request, controller_registration_response>(
      [](auto& r, std::int16_t) { r.controller_id = broker_id(7); });
  check<unregister_broker_request, unregister_broker_response>(
      [](auto& r, std::int16_t) { r.broker_id = broker_id(7); });
  check<unregister_controller_request, unregister_controller_response>(
      [](auto& r, std::int16_t) { r.controller_id = broker_id(7); });
  const shared_bytes inside = test_client::frame_of(protocol::list_partition_reassignments_request{}, 0, 7);
  const std::array<std::byte, 4> address{};
  check<envelope_request, envelope_response>([&](auto& r, std::int16_t) {
    r.request_data = inside.view().subspan(4);
    r.client_host_address = address;
  });
  check<sasl_handshake_request, sasl_handshake_response>([](auto& r, std::int16_t) { r.mechanism = "PLAIN"; });
  check<sasl_authenticate_request, sasl_authenticate_response>([](auto&, std::int16_t) {});
  check<alter_user_scram_credentials_request, alter_user_scram_credentials_response>(
      [](auto& r, std::int16_t) { r.deletions.push_back({.name = "nobody", .mechanism = 1}); });
  check<describe_user_scram_credentials_request, describe_user_scram_credentials_response>([](auto&, std::int16_t) {});

  check<create_delegation_token_request, create_delegation_token_response>([](auto&, std::int16_t) {});
  check<renew_delegation_token_request, renew_delegation_token_response>([](auto&, std::int16_t) {});
  check<expire_delegation_token_request, expire_delegation_token_response>([](auto&, std::int16_t) {});
  check<describe_delegation_token_request, describe_delegation_token_response>([](auto&, std::int16_t) {});

  // What voters ask of one another.
  check<vote_request, vote_response>([](auto&, std::int16_t) {});
  check<begin_quorum_epoch_request, begin_quorum_epoch_response>([](auto&, std::int16_t) {});
  check<end_quorum_epoch_request, end_quorum_epoch_response>([](auto&, std::int16_t) {});
  check<add_raft_voter_request, add_raft_voter_response>([](auto&, std::int16_t) {});
  check<remove_raft_voter_request, remove_raft_voter_response>([](auto&, std::int16_t) {});
  check<update_raft_voter_request, update_raft_voter_response>([](auto&, std::int16_t) {});

  for (const api_entry& api : served_apis()) {
    EXPECT_TRUE(checked_.contains(api.key)) << protocol::info(api.key).name << " isn't asked here";
  }
}

}  // namespace
}  // namespace moldau::broker
