#include <gtest/gtest.h>

#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/metadata/format.hpp"

namespace moldau::broker {
namespace {

namespace listener_protocol = wire::protocol;

constexpr std::uint16_t port_of_controllers = 9093;

/// What a second broker, which is nothing but these requests, asks of the controller.
class ControllerListenerTest : public testing::broker_fixture {
 protected:
  listener_protocol::broker_registration_request registration() {
    listener_protocol::broker_registration_request r;
    r.broker_id = broker_id(2);
    r.cluster_id = node_->cluster_id();
    std::array<std::byte, 16> bytes{};
    bytes.fill(std::byte{7});
    r.incarnation_id = uuid(bytes);
    r.log_dirs.push_back(uuid(bytes));
    r.rack.reset();
    r.listeners.push_back({.name = "PLAINTEXT", .host = "other", .port = 9092});
    for (const auto& [name, range] : metadata::supported_features()) {
      r.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
    }
    return r;
  }
  errc set_at_controller(std::string_view node, std::string_view name, std::string_view value) {
    listener_protocol::incremental_alter_configs_request request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = 4;
    resource.resource_name = node;
    resource.configs.push_back({.name = name, .config_operation = 0, .value = value});
    const auto reply = ask<listener_protocol::incremental_alter_configs_response>(request, 1, port_of_controllers);
    return reply.message.responses.at(0).error_code;
  }
  std::size_t brokers_told() {
    return ask<listener_protocol::describe_cluster_response>(listener_protocol::describe_cluster_request{}, 1)
        .message.brokers.size();
  }
};

TEST_F(ControllerListenerTest, TakesInABrokerThatRegistersAndSendsHeartbeats) {
  start();
  const auto registered =
      ask<listener_protocol::broker_registration_response>(registration(), 4, port_of_controllers).message;
  ASSERT_EQ(registered.error_code, errc::none);
  EXPECT_EQ(brokers_told(), 1U) << "it is fenced";

  listener_protocol::broker_heartbeat_request beat;
  beat.broker_id = broker_id(2);
  beat.broker_epoch = registered.broker_epoch;
  beat.current_metadata_offset = offset(1'000'000);
  const auto heard = ask<listener_protocol::broker_heartbeat_response>(beat, 2, port_of_controllers).message;
  EXPECT_FALSE(heard.is_fenced);
  EXPECT_TRUE(heard.is_caught_up);
  ASSERT_TRUE(world_.run_until([&] { return node_->view().image->find_broker(broker_id(2))->active(); }, patience));
  EXPECT_EQ(brokers_told(), 2U);

  listener_protocol::allocate_producer_ids_request ids;
  ids.broker_id = broker_id(2);
  ids.broker_epoch = registered.broker_epoch;
  EXPECT_EQ(ask<listener_protocol::allocate_producer_ids_response>(ids, 0, port_of_controllers).message.producer_id_len,
            1000);

  listener_protocol::alter_partition_request alter;
  alter.broker_id = broker_id(2);
  alter.broker_epoch = registered.broker_epoch + 1;
  EXPECT_EQ(ask<listener_protocol::alter_partition_response>(alter, 3, port_of_controllers).message.error_code,
            errc::stale_broker_epoch);

  listener_protocol::unregister_broker_request leave;
  leave.broker_id = broker_id(2);
  EXPECT_EQ(ask<listener_protocol::unregister_broker_response>(leave, 0).message.error_code, errc::none);
  EXPECT_EQ(brokers_told(), 1U);
}

TEST_F(ControllerListenerTest, LiftsCordonsButAddsNone) {
  start("log.dirs=/data,/more\n");
  EXPECT_EQ(set_at_controller("1", "cordoned.log.dirs", "/data"), errc::invalid_config);
  ASSERT_EQ(set_broker_config("1", "cordoned.log.dirs", "/data,/more"), errc::none);
  EXPECT_EQ(set_at_controller("1", "cordoned.log.dirs", "/more"), errc::none);
  EXPECT_EQ(set_at_controller("1", "cordoned.log.dirs", "/data,/more"), errc::invalid_config);
  EXPECT_EQ(set_at_controller("1", "cordoned.log.dirs", ""), errc::none);
}

TEST_F(ControllerListenerTest, MetadataVersion0OmitsReplicasOnFencedBrokers) {
  start();
  ASSERT_EQ(
      ask<listener_protocol::broker_registration_response>(registration(), 4, port_of_controllers).message.error_code,
      errc::none);
  listener_protocol::create_topics_request create;
  create.timeout_ms = 5000;
  auto& topic = create.topics.emplace_back();
  topic.name = "orders";
  topic.num_partitions = -1;
  topic.replication_factor = -1;
  topic.assignments.push_back({partition_id(0), {broker_id(1), broker_id(2)}});
  ASSERT_EQ(ask<listener_protocol::create_topics_response>(create, 7).message.topics.at(0).error_code, errc::none);

  listener_protocol::metadata_request request;
  request.topics.emplace().emplace_back().name = "orders";
  const auto old = ask<listener_protocol::metadata_response>(request, 0).message.topics.at(0).partitions.at(0);
  EXPECT_EQ(old.error_code, errc::replica_not_available);
  EXPECT_EQ(old.replica_nodes, std::vector{broker_id(1)});
  const auto later = ask<listener_protocol::metadata_response>(request, 1).message.topics.at(0).partitions.at(0);
  EXPECT_EQ(later.error_code, errc::none);
  EXPECT_EQ(later.replica_nodes.size(), 2U);
}

TEST_F(ControllerListenerTest, AdministratorsElectLeadersThroughAnyBroker) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  listener_protocol::elect_leaders_request elect;
  elect.topic_partitions.emplace().push_back({.topic = "orders", .partitions = {partition_id(0)}});
  const auto elected = ask<listener_protocol::elect_leaders_response>(elect, 2);
  EXPECT_EQ(elected.message.replica_election_results.at(0).partition_result.at(0).error_code,
            errc::election_not_needed);
  const auto moving = ask<listener_protocol::list_partition_reassignments_response>(
      listener_protocol::list_partition_reassignments_request{}, 0);
  EXPECT_EQ(moving.message.error_code, errc::none);
  EXPECT_TRUE(moving.message.topics.empty());
}

TEST_F(ControllerListenerTest, ASingleBrokerSaysWhyGroupsWillWait) {
  start("offsets.topic.replication.factor=3\n");
  EXPECT_TRUE(world_.logs().contains("broker", "offsets.topic.replication.factor is 3"));
}

TEST_F(ControllerListenerTest, AnswersWhatAnotherBrokerPassesOnForItsClients) {
  start();
  const auto pass_on = [&](const auto& request, std::int16_t version, std::vector<std::byte> address) {
    const shared_bytes frame = testing::test_client::frame_of(request, version, 77);
    listener_protocol::envelope_request envelope;
    envelope.request_data = frame.view().subspan(4);
    envelope.client_host_address = address;
    return ask<listener_protocol::envelope_response>(envelope, 0, port_of_controllers);
  };
  const std::vector<std::byte> loopback{std::byte{127}, std::byte{0}, std::byte{0}, std::byte{1}};
  listener_protocol::create_topics_request create;
  create.topics.push_back({.name = "orders", .num_partitions = 2, .replication_factor = 1});
  const auto got = pass_on(create, 7, loopback);
  ASSERT_EQ(got.message.error_code, errc::none);
  ASSERT_TRUE(got.message.response_data);
  const auto created = testing::test_client::decode<listener_protocol::create_topics_response>(
      shared_bytes::copy_of(*got.message.response_data), 7);
  ASSERT_TRUE(created);
  EXPECT_EQ(created->message.topics.at(0).error_code, errc::none);
  EXPECT_NE(node_->view().image->find_topic("orders"), nullptr);

  EXPECT_EQ(pass_on(create, 7, {}).message.error_code, errc::invalid_request) << "an address that is none";
  EXPECT_EQ(pass_on(listener_protocol::allocate_producer_ids_request{}, 0, loopback).message.error_code,
            errc::invalid_request)
      << "brokers ask this themselves";
}

}  // namespace
}  // namespace moldau::broker
