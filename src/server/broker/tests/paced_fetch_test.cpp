// Consumers of a backlog on a disk whose scheduler allows only one read a second.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/topic_view.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/tests/slow_syncs.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;

class PacedFetchTest : public testing::broker_fixture {
 protected:
  static constexpr std::size_t consumer_count = 30;

  void SetUp() override {
    start();
    for (const char* topic : {"backlog", "other"}) {
      ASSERT_EQ(create_topic(topic), errc::none);
      ASSERT_EQ(produce_values(topic, {"first"}).error, errc::none);
    }
    // After a restart, the records are no longer cached.
    stop();
    start();
    world_.run_for(5s);
    broker_.disk().faults().resident = 0;
    broker_.disk().faults().latency = {50ms, 50ms};
    const topic_id_partition id{node_->shard_of(0).find_topic("backlog")->id, partition_id(0)};
    storage::disk_scheduler& scheduler =
        *node_->shard_of(node_->shard_of(0).core_of(id)).find_partition(id)->log().scheduler();
    storage::tests::report_slow_syncs(world_, broker_, scheduler);
    // While a sync runs, the share doesn't recover.
    scheduler.begin_sync(broker_.core(0).now());
    for (std::size_t i = 0; i < consumer_count; ++i) client_.spawn(consume("backlog"));
  }

  rt::task<void> consume(const char* name) {
    testing::protocol::fetch_request request;
    request.max_bytes = 1 << 20;
    auto& topic = request.topics.emplace_back();
    topic.topic = name;
    topic.partitions.emplace_back().partition_max_bytes = 1 << 20;
    const auto got = co_await call<testing::protocol::fetch_response>(request, 12);
    if (!got) co_return;
    const auto& partition = got->message.responses.front().partitions.front();
    if (!partition.records.is_null() && !partition.records.bytes().empty()) ++served_count_;
    errors_.push_back(partition.error_code);
  }

  std::size_t served_count_ = 0;
  std::vector<errc> errors_;
};

TEST_F(PacedFetchTest, ServesEveryConsumerBeforeItsTimeoutAndWarnsOfTheWait) {
  world_.run_for(3s);
  EXPECT_LT(served_count_, consumer_count / 2);
  world_.run_for(6s);
  EXPECT_EQ(served_count_, consumer_count);
  EXPECT_TRUE(world_.logs().contains("broker", "consumers wait seconds for old records in /data"));
}

TEST_F(PacedFetchTest, AReadLeavesTheQueueWhenItsRecordsAreInMemory) {
  world_.run_for(100ms);
  broker_.disk().faults().resident = 1;
  world_.run_for(1s);
  EXPECT_TRUE(node_->registry().text().contains("moldau_log_read_wait_seconds_count 30\n"));
  // Some are still verifying the records on a worker: the simulated disk is as slow for cached pages as for others.
  broker_.disk().faults().latency = {};
  world_.run_for(200ms);
  EXPECT_EQ(served_count_, consumer_count);
}

TEST_F(PacedFetchTest, ADeletionDoesNotWaitForQueuedReads) {
  world_.run_for(100ms);
  client_.spawn(consume("other"));
  world_.run_for(100ms);
  testing::protocol::delete_topics_request request;
  request.topic_names.emplace_back("other");
  request.timeout_ms = 10'000;
  static_cast<void>(ask<testing::protocol::delete_topics_response>(request, 4));
  EXPECT_TRUE(world_.run_until([&] { return std::ranges::count(errors_, errc::not_leader_or_follower) == 1; }, 2s));
}

}  // namespace
}  // namespace moldau::broker
