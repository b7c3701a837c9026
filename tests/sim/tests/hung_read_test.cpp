// Requests that read old records from a disk that hangs.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// Node 0 has the only replicas of "hung" on /disk-a and "healthy" on /disk-b, and none of their records in memory.
class HungRead : public ::testing::Test {
 protected:
  void SetUp() override {
    brokers_.start();
    for (const auto& [topic, directory] : {std::pair("hung", "/disk-a"), std::pair("healthy", "/disk-b")}) {
      ASSERT_EQ(operator_.perform(operator_.create_topic(topic, {0}, {{"min.insync.replicas", "1"}})), errc::none);
      brokers_.live(200ms);
      ASSERT_EQ(operator_.perform(operator_.move_log(0, {topic, partition_id(0)}, directory)), errc::none);
      brokers_.live(1s);
      ASSERT_EQ(operator_.perform(operator_.write(topic, "key", "value")), errc::none);
    }
    brokers_.at(0).restart();
    brokers_.live(10s);
    ASSERT_TRUE(brokers_.all_ready());
    disk().faults().resident = 0;
    disk().set_hung_directory("/disk-a");
  }
  void TearDown() override {
    EXPECT_TRUE(found_.passed());
    for (const auto& host : world_.hosts()) host->kill();
  }
  testing::sim::disk& disk() { return brokers_.at(0).host().disk(); }
  session connect() { return {"reader", operator_.host().core(), {brokers_.at(0).host().name(), 9092}, found_}; }

  rt::task<errc> fetch_both() {
    session connection = connect();
    if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
    wire::protocol::fetch_request request;
    request.max_bytes = 1'000'000;
    request.session_epoch = -1;
    for (const char* name : {"hung", "healthy"}) {
      auto& topic = request.topics.emplace_back();
      topic.topic = name;
      topic.partitions.push_back({.fetch_offset = offset(0), .partition_max_bytes = 1'000'000});
    }
    const auto got = co_await connection.call<wire::protocol::fetch_response>(request, 11);
    if (!got) co_return got.error().code;
    for (const auto& topic : got->message.responses) {
      const auto& partition = topic.partitions.at(0);
      if (partition.error_code != errc::none) co_return partition.error_code;
      has_records_[std::string(topic.topic)] = !partition.records.bytes().empty();
    }
    co_return errc::none;
  }
  rt::task<errc> search_by_time() {
    session connection = connect();
    if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
    wire::protocol::list_offsets_request request;
    request.replica_id = no_broker;
    auto& topic = request.topics.emplace_back();
    topic.name = "hung";
    topic.partitions.push_back({.partition_index = partition_id(0), .timestamp = 1});
    const auto got = co_await connection.call<wire::protocol::list_offsets_response>(request, 5);
    co_return got ? got->message.topics.at(0).partitions.at(0).error_code : got.error().code;
  }

  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 3, several_directories_property, found_};
  cluster_operator operator_{world_, brokers_, found_};
  std::map<std::string, bool> has_records_;
};

TEST_F(HungRead, AFetchReturnsItsOtherPartitions) {
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  EXPECT_FALSE(has_records_.at("hung"));
  EXPECT_TRUE(has_records_.at("healthy"));
  const rt::duration begun = world_.now();
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  EXPECT_LT(world_.now() - begun, 100ms);
  disk().set_hung_directory("");
  brokers_.live(2s);
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  EXPECT_TRUE(has_records_.at("hung"));
}

TEST_F(HungRead, APageWhoseReadHangsIsNotSent) {
  disk().set_hung_directory("");
  disk().faults().resident = 1;
  // The batch's header is cached.
  disk().set_unreadable({{.path_prefix = "/disk-a/hung-0/", .path_suffix = ".log", .from = 64, .hangs = true}});
  for (int i = 0; i < 2; ++i) {
    ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
    EXPECT_FALSE(has_records_.at("hung"));
    EXPECT_TRUE(has_records_.at("healthy"));
  }
  EXPECT_EQ(disk().path_blocking_core(), "");
  disk().set_unreadable(std::nullopt);
  brokers_.live(2s);
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  EXPECT_TRUE(has_records_.at("hung"));
}

TEST_F(HungRead, AStalledDisksFilesAreNotSentThoughTheyAreCached) {
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  disk().faults().resident = 1;
  ASSERT_EQ(operator_.perform(fetch_both()), errc::none);
  EXPECT_FALSE(has_records_.at("hung"));
  EXPECT_TRUE(has_records_.at("healthy"));
}

TEST_F(HungRead, ASearchByTimeGetsARetriableError) {
  EXPECT_EQ(operator_.perform(search_by_time()), errc::kafka_storage_error);
}

}  // namespace
}  // namespace moldau::scenarios
