#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string_view>

#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

class FlushTest : public testing::broker_fixture {
 protected:
  static constexpr std::chrono::seconds sync_time{1};

  /// A partition's first record also syncs the file of its leader epochs.
  void create_used_topic(std::string_view name, settings configs = {}) {
    ASSERT_EQ(create_topic(name, 1, configs), errc::none);
    ASSERT_EQ(produce_values(name, {"first"}).error, errc::none);
    world_.run_for(sync_time);
  }
  void slow_down_syncs() { broker_.disk().faults().sync_latency = {sync_time, sync_time}; }
  bool waits_for_sync(std::string_view topic, std::int16_t acks) {
    const auto begun = world_.now();
    EXPECT_EQ(produce_values(topic, {"value"}, acks).error, errc::none);
    return world_.now() - begun >= sync_time;
  }
};

TEST_F(FlushTest, FlushSettingsMakeEveryAcknowledgementWaitForTheSync) {
  start("log.flush.ack=false\n");
  create_used_topic("plain");
  create_used_topic("counted", {{"flush.messages", "1"}});
  create_used_topic("timed", {{"flush.ms", "0"}});
  slow_down_syncs();
  for (const std::string_view topic : {"counted", "timed"}) {
    EXPECT_TRUE(waits_for_sync(topic, 1)) << topic;
    EXPECT_TRUE(waits_for_sync(topic, -1)) << topic;
  }
  EXPECT_FALSE(waits_for_sync("plain", 1));
}

TEST_F(FlushTest, ReportsADiskWhoseSyncsKeepWritersWaitingBelowTheLimit) {
  start();
  create_used_topic("orders");
  const auto is_reported = [&] {
    return std::ranges::any_of(node_->directories().status(0).warnings,
                               [](const std::string& one) { return one.contains("too slow for its load"); });
  };
  slow_down_syncs();
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(waits_for_sync("orders", -1));
  EXPECT_FALSE(is_reported());
  for (int i = 0; i < 12; ++i) EXPECT_TRUE(waits_for_sync("orders", -1));
  EXPECT_TRUE(is_reported());
  world_.run_for(std::chrono::seconds(12));
  EXPECT_FALSE(is_reported());
}

TEST_F(FlushTest, FlushMessagesBoundsTheAcknowledgedRecordsThatAreNotSynced) {
  start("log.flush.ack=false\nlog.flush.interval.messages=3\n");
  create_used_topic("orders");
  slow_down_syncs();
  EXPECT_FALSE(waits_for_sync("orders", 1));
  EXPECT_FALSE(waits_for_sync("orders", 1));
  EXPECT_TRUE(waits_for_sync("orders", 1));
}

TEST_F(FlushTest, TheEndOffsetOfASingleReplicaIncludesEveryAcknowledgedRecord) {
  start();
  create_used_topic("orders", {{"min.insync.replicas", "2"}});
  slow_down_syncs();
  const produced written = produce_values("orders", {"value"}, 1);
  ASSERT_EQ(written.error, errc::none);
  wire::protocol::list_offsets_request request;
  request.replica_id = no_broker;
  auto& topic = request.topics.emplace_back();
  topic.name = "orders";
  topic.partitions.emplace_back().timestamp = -1;
  const auto reply = ask<wire::protocol::list_offsets_response>(request, 7);
  EXPECT_EQ(reply.message.topics.at(0).partitions.at(0).offset, written.base + 1);
}

using PreallocateTest = testing::broker_fixture;

TEST_F(PreallocateTest, ServesATopicWhoseSegmentsAreLargerThanTheDisk) {
  broker_.disk().faults().capacity_bytes = 256U << 20U;
  start();
  ASSERT_EQ(create_topic("orders", 8, {{"preallocate", "true"}}), errc::none);
  EXPECT_EQ(produce_values("orders", {"first"}).error, errc::none);
}

}  // namespace
}  // namespace moldau::broker
