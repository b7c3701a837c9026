#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <vector>

#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/tests/quorum_cluster.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::broker {
namespace {

TEST(ReplicaFetcher, UsesTheNumberOfFetchersThatWasSetAtRunTime) {
  testing::quorum_cluster all;
  ASSERT_TRUE(all.start());
  const auto connections_after_topic = [&](const char* name) {
    wire::protocol::create_topics_request request;
    request.timeout_ms = 10'000;
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.num_partitions = 48;
    topic.replication_factor = 3;
    EXPECT_TRUE(all.ask<wire::protocol::create_topics_response>(1, request, 7));
    all.world.run_for(std::chrono::seconds(2));
    node& leader = *all.at(1).running;
    std::size_t count = 0;
    for (unsigned core = 0; core < leader.core_count(); ++core) count += leader.shard_of(core).connections();
    return count;
  };
  const std::size_t before = connections_after_topic("first");

  wire::protocol::incremental_alter_configs_request request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = 4;
  resource.configs.push_back({.name = "num.replica.fetchers", .config_operation = 0, .value = "4"});
  ASSERT_TRUE(all.ask<wire::protocol::incremental_alter_configs_response>(1, request, 1));
  EXPECT_GE(connections_after_topic("second"), before + 4);
}

/// Node 1 leads a partition with one record, which it took in an earlier leader epoch.
class IdlePartitionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(all.start({1}));
    ASSERT_EQ(all.create_topic(1, "idle"), errc::none);
    const shared_bytes batch = testing::batch_of({"a"}, all.at(1).machine->core().wall_ms());
    wire::protocol::produce_request request;
    request.acks = -1;
    request.timeout_ms = 5000;
    request.topic_data.push_back(
        {.name = "idle", .partition_data = {{.index = partition_id(0), .records = bytes_view(batch)}}});
    const auto produced = all.ask<wire::protocol::produce_response>(1, request, 9);
    ASSERT_EQ(produced.value().message.responses.at(0).partition_responses.at(0).error_code, errc::none);
    all.kill(1);
    ASSERT_TRUE(all.start({1}));
    all.launch(2, testing::quorum_cluster::broker_only(2));
    ASSERT_TRUE(all.serve({2}));
    ASSERT_TRUE(all.await([&] { return state().leader == broker_id(1); }));
    ASSERT_GT(state().leader_epoch, leader_epoch(0));
  }

  const metadata::partition& state() {
    return *all.at(1).running->view().image->find_partition("idle", partition_id(0));
  }

  /// Node 2 may crash as soon as it is in sync. Its log must not count as incomplete in the next election.
  void expect_new_replica_to_be_intact_when_it_joins() {
    wire::protocol::alter_partition_reassignments_request request;
    const std::vector<broker_id> both{broker_id(1), broker_id(2)};
    request.topics.push_back({.name = "idle", .partitions = {{.partition_index = partition_id(0), .replicas = both}}});
    ASSERT_TRUE(all.ask<wire::protocol::alter_partition_reassignments_response>(1, request, 0));
    ASSERT_EQ(state().isr.size(), 1U);
    ASSERT_TRUE(all.await([&] { return state().isr == both; }));
    auto& disk = all.at(2).machine->disk();
    ASSERT_TRUE(disk.content_of("/data/idle-0/partition.metadata"));
    EXPECT_FALSE(disk.durable_content_of(rt::join_path("/data/idle-0", storage::names::integrity)));
  }

  testing::quorum_cluster all{"controller.quorum.voters=1@node1:9093\n"};
};

TEST_F(IdlePartitionTest, ANewReplicaIsIntactOnDiskBeforeItIsInSync) {
  expect_new_replica_to_be_intact_when_it_joins();
}

TEST_F(IdlePartitionTest, ANewReplicaOfAnEmptiedLogIsIntactOnDiskBeforeItIsInSync) {
  wire::protocol::delete_records_request trim;
  trim.timeout_ms = 5000;
  trim.topics.push_back({.name = "idle", .partitions = {{.partition_index = partition_id(0), .offset = offset(1)}}});
  const auto trimmed = all.ask<wire::protocol::delete_records_response>(1, trim, 2);
  ASSERT_EQ(trimmed.value().message.topics.at(0).partitions.at(0).low_watermark, offset(1));
  expect_new_replica_to_be_intact_when_it_joins();
}

}  // namespace
}  // namespace moldau::broker
