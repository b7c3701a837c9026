// The leader's side of replication over the wire: broker 2 is nothing but the requests that these tests send.

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>

#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/metadata/format.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;

class LeaderTest : public testing::broker_fixture {
 protected:
  static constexpr std::uint16_t controller_port = 9093;

  void start_with_follower(std::string_view properties = {}) {
    start(properties);
    wire::protocol::broker_registration_request r;
    r.broker_id = broker_id(2);
    r.cluster_id = node_->cluster_id();
    std::array<std::byte, 16> bytes{};
    bytes.fill(std::byte{7});
    r.incarnation_id = uuid(bytes);
    r.log_dirs.push_back(uuid(bytes));
    r.rack = "b";
    // Somebody has to listen there: a broker whose port refuses has died, and is fenced at once.
    const advertised_listener& open = node_->listeners().front();
    r.listeners.push_back({.name = "PLAINTEXT", .host = open.host, .port = open.port});
    for (const auto& [name, range] : metadata::supported_features()) {
      r.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
    }
    follower_epoch = ask<wire::protocol::broker_registration_response>(r, 4, controller_port).message.broker_epoch;
    beat();
    ASSERT_TRUE(world_.run_until([&] { return node_->view().image->find_broker(broker_id(2))->active(); }, patience));
    // Broker 1 leads.
    wire::protocol::create_topics_request create;
    auto& topic = create.topics.emplace_back();
    topic.name = "orders";
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.assignments.push_back({.partition_index = partition_id(0), .broker_ids = {broker_id(1), broker_id(2)}});
    topic.configs.push_back({.name = "min.insync.replicas", .value = "2"});
    ASSERT_EQ(ask<wire::protocol::create_topics_response>(create, 7).message.topics.front().error_code, errc::none);
  }
  void beat() {
    wire::protocol::broker_heartbeat_request beat;
    beat.broker_id = broker_id(2);
    beat.broker_epoch = follower_epoch;
    beat.current_metadata_offset = offset(1'000'000);
    ask<wire::protocol::broker_heartbeat_response>(beat, 2, controller_port);
  }

  struct fetched {
    errc error = errc::none;
    offset high_watermark;
    std::size_t bytes = 0;
    broker_id preferred = no_broker;
  };
  /// Of a follower if `epoch` is given, of a consumer otherwise.
  fetched fetch(std::int64_t from, std::optional<std::int64_t> epoch, std::string_view rack = {}, int wait_ms = 0) {
    wire::protocol::fetch_request request;
    if (epoch) request.replica_state = {.replica_id = broker_id(2), .replica_epoch = *epoch};
    request.max_wait_ms = wait_ms;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.rack_id = rack;
    auto& topic = request.topics.emplace_back();
    topic.topic_id = node_->view().image->find_topic("orders")->id;
    topic.partitions.push_back({.fetch_offset = offset(from), .partition_max_bytes = 1 << 20});
    const auto reply = ask<wire::protocol::fetch_response>(request, 17);
    const auto& one = reply.message.responses.at(0).partitions.at(0);
    return {one.error_code, one.high_watermark, one.records.is_null() ? 0 : one.records.bytes().size(),
            one.preferred_read_replica};
  }
  std::vector<broker_id> in_sync() const { return node_->view().image->find_partition("orders", partition_id(0))->isr; }

  std::int64_t follower_epoch = -1;
};

TEST_F(LeaderTest, AcknowledgesWithAllAcksOnceTheFollowerAsksForWhatComesBehind) {
  start_with_follower();
  const shared_bytes batch = testing::batch_of({"a"}, broker_.core().wall_ms());
  auto request = produce_request("orders", batch);
  request.timeout_ms = 2'000;
  EXPECT_EQ(produce(request).error, errc::request_timed_out) << "nobody has fetched it";
  EXPECT_EQ(fetch(0, std::nullopt).bytes, 0U) << "consumers don't see it";
  const fetched got = fetch(0, follower_epoch);
  EXPECT_GT(got.bytes, 0U);
  EXPECT_EQ(got.high_watermark, offset(0));
  EXPECT_EQ(fetch(1, follower_epoch).high_watermark, offset(1));
  EXPECT_GT(fetch(0, std::nullopt).bytes, 0U);
}

TEST_F(LeaderTest, ServesAFetchAheadAndCommitsOnTheFollowersReport) {
  using wire::protocol::fetch_request;
  using wire::protocol::fetch_response;
  start_with_follower();
  for (const char* value : {"a", "b"}) ASSERT_EQ(produce_values("orders", {value}, 1).error, errc::none);
  const topic_id_partition id{node_->view().image->find_topic("orders")->id, partition_id(0)};
  fetch_request request;
  request.replica_state = {.replica_id = broker_id(2), .replica_epoch = follower_epoch};
  fetch_request reporting = request;

  request.topics.push_back({.topic_id = id.topic, .partitions = {{.partition_max_bytes = 1 << 20}}});
  EXPECT_TRUE(ask<fetch_response>(request, 17).message.unknown_tags.empty()) << "as to a follower of Apache Kafka";
  const auto ahead = ahead_position{.log_end = offset(1), .copy_id = 7}.encode();
  request.unknown_tags.push_back({.tag = fetch_ahead_tag, .data = {}});
  request.topics[0].partitions[0].unknown_tags.push_back({.tag = fetch_ahead_tag, .data = ahead});
  const auto reply = ask<fetch_response>(request, 17);
  EXPECT_TRUE(find_tagged_field(reply.message.unknown_tags, fetch_ahead_tag));
  const auto& read = reply.message.responses.at(0).partitions.at(0);
  EXPECT_EQ(wire::batch_view(read.records.bytes()).base_offset(), offset(1));
  EXPECT_EQ(read.high_watermark, offset(0));

  const auto field =
      sync_report{.wants_response = true, .partitions = {{.id = id, .copy_id = 7, .synced_end = offset(1)}}}.encode();
  reporting.unknown_tags.push_back({.tag = sync_report_tag, .data = bytes_view(field).first(field.size() - 1)});
  EXPECT_TRUE(is_closed_by(reporting, 15));
  EXPECT_EQ(fetch(0, std::nullopt).high_watermark, offset(0));
  reporting.unknown_tags[0].data = field;
  EXPECT_EQ(ask<fetch_response>(reporting, 15).message.error_code, errc::none);
  EXPECT_EQ(fetch(0, std::nullopt).high_watermark, offset(1));
}

TEST_F(LeaderTest, TakesNothingWithAllAcksWhileTheFollowerIsFencedAndTakesItBackWhenItHasCaughtUp) {
  start_with_follower();
  // Without heartbeats its session ends.
  ASSERT_TRUE(world_.run_until([&] { return in_sync() == std::vector{broker_id(1)}; }, patience));
  EXPECT_EQ(produce_values("orders", {"a"}).error, errc::not_enough_replicas);
  EXPECT_EQ(produce_values("orders", {"b"}, 1).error, errc::none);
  beat();
  ASSERT_TRUE(world_.run_until([&] { return node_->view().image->find_broker(broker_id(2))->active(); }, patience));
  EXPECT_EQ(fetch(1, follower_epoch - 1).error, errc::not_leader_or_follower) << "its process before the last start";
  EXPECT_EQ(fetch(1, follower_epoch).error, errc::none);
  EXPECT_TRUE(world_.run_until([&] { return in_sync().size() == 2; }, 5s));
}

TEST_F(LeaderTest, SendsAConsumerToTheReplicaInItsOwnRack) {
  start_with_follower(
      "broker.rack=a\nreplica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n");
  EXPECT_EQ(fetch(0, follower_epoch).error, errc::none);
  EXPECT_EQ(fetch(0, std::nullopt, "b").preferred, broker_id(2));
  EXPECT_EQ(fetch(0, std::nullopt, "a").preferred, no_broker);
  EXPECT_EQ(fetch(0, std::nullopt, "c").preferred, no_broker);
}

}  // namespace
}  // namespace moldau::broker
