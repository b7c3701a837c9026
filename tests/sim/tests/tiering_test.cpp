#include <gtest/gtest.h>

#include <chrono>

#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/session.hpp"
#include "tests/sim/tiering_checks.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// One broker with the tiered topic `history`.
class Tiering : public ::testing::Test {
 protected:
  Tiering() {
    brokers_.at(0).set_object_store([this](rt::world& from) { return store_.connect(from); });
    brokers_.start();
    create("history", {{"remote.storage.enable", "true"}, {"local.retention.ms", "1000"}});
  }
  ~Tiering() override {
    for (const auto& host : world_.hosts()) host->kill();
  }

  void create(const std::string& topic, cluster_operator::topic_configs configs) {
    EXPECT_EQ(operator_.perform(operator_.create_topic(topic, {0}, std::move(configs))), errc::none);
  }
  void write(const std::string& topic, std::size_t bytes) {
    EXPECT_EQ(operator_.perform(operator_.write(topic, "key", std::string(bytes, 'x'))), errc::none);
  }
  replica::partition& history() { return *brokers_.find_replica(0, "history", partition_id(0)); }
  bool await_only_remote() {
    return brokers_.live_until([&] { return history().log().log_start() == history().log().log_end(); }, 2min);
  }

  /// The bytes that one fetch returns for each topic.
  rt::task<std::vector<std::size_t>> fetch(std::vector<std::string> topics, offset from = offset(0)) {
    session broker("reader", operator_.host().core(), {"broker-1", 9092}, found_, 1min);
    wire::protocol::fetch_request request;
    request.max_wait_ms = 30'000;
    request.min_bytes = 1;
    for (const std::string& topic : topics)
      request.topics.push_back({.topic = topic, .partitions = {{.fetch_offset = from, .partition_max_bytes = 1000}}});
    static_cast<void>(co_await broker.connect());
    const auto response = co_await broker.call<wire::protocol::fetch_response>(request, 12);
    std::vector<std::size_t> out;
    for (const auto& topic : response.value().message.responses) out.push_back(topic.partitions.at(0).records.size());
    co_return out;
  }

  testing::sim::simulator world_{1};
  verdict found_;
  memory_store store_{world_};
  broker_group brokers_{world_, 1,
                        "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\n"
                        "remote.log.manager.task.interval.ms=5000\nmetadata.max.idle.interval.ms=0\n",
                        found_};
  cluster_operator operator_{world_, brokers_, found_};
};

TEST_F(Tiering, KeepsEverythingThroughAnHourOfOutageAndCatchesUp) {
  store_.set_fault(memory_store::fault::down);
  for (int i = 0; i < 6; ++i) {
    write("history", 100);
    world_.run_for(10min);
  }
  EXPECT_EQ(history().log().log_start(), offset(0));
  EXPECT_EQ(brokers_.sum_of_counter("moldau_tiering_failing_replicas"), 1);
  store_.set_fault(memory_store::fault::none);
  EXPECT_TRUE(await_only_remote());
  EXPECT_EQ(history().log_start(), offset(0));
  EXPECT_EQ(brokers_.sum_of_counter("moldau_tiering_failing_replicas"), 0);
}

TEST_F(Tiering, ASlowStoreDoesNotDelayTheLocalPartitionsOfAFetch) {
  create("local", {});
  write("local", 100);
  write("history", 100);
  ASSERT_TRUE(await_only_remote());
  store_.set_fault(memory_store::fault::slow);
  const rt::duration began = world_.now();
  const auto sizes = world_.run(operator_.host(), fetch({"history", "local"}));
  EXPECT_LT(world_.now() - began, 50ms);
  EXPECT_EQ(sizes.at(0), 0U);
  EXPECT_GT(sizes.at(1), 100U);
  // The download's end wakes a fetch long before its deadline.
  EXPECT_GT(world_.run(operator_.host(), fetch({"history"})).at(0), 100U);
  EXPECT_LT(world_.now() - began, 5s);
}

TEST_F(Tiering, UploadsADamagedPartAgainAndForgetsADeletedTopic) {
  store_.set_fault(memory_store::fault::damaged_writes);
  for (int i = 0; i < 9; ++i) write("history", 1'000'000);
  ASSERT_TRUE(brokers_.live_until([&] { return history().has_remote_segments(); }, 30min));
  ASSERT_GT(history().remote()->segments.at(0).size_bytes, object_store::part_bytes);
  ASSERT_TRUE(await_only_remote());
  EXPECT_GT(world_.run(operator_.host(), fetch({"history"})).at(0), 1'000'000U);
  ASSERT_EQ(operator_.perform(operator_.delete_topic("history")), errc::none);
  world_.run_for(1min);
  ASSERT_EQ(store_.objects().size(), 1U);
  EXPECT_TRUE(store_.objects().begin()->first.ends_with("/marker"));
  EXPECT_EQ(store_.open_uploads(), 0U);
  EXPECT_FALSE(brokers_.newest_image()->remote_topics->empty());
  world_.run_for(15min);
  EXPECT_TRUE(brokers_.newest_image()->remote_topics->empty());
}

TEST_F(Tiering, ReadsSeveralChunksInARequestAndServesAllButADamagedOne) {
  // Three of these batches are a chunk.
  constexpr std::size_t batch_bytes = 700'000;
  constexpr int batches = 18;
  store_.set_fault(memory_store::fault::down);
  for (int i = 0; i < batches; ++i) write("history", batch_bytes);
  store_.set_fault(memory_store::fault::none);
  ASSERT_TRUE(await_only_remote());
  ASSERT_EQ(history().remote()->segments.size(), 1U);
  for (auto& [key, content] : store_.objects()) {
    if (key.ends_with(".log")) content.writable()[7 * batch_bytes] ^= std::byte{1};
  }
  const auto is_served = [&](int at) { return world_.run(operator_.host(), fetch({"history"}, offset(at))).at(0) > 0; };
  // The first read alone starts only one request ahead.
  EXPECT_TRUE(is_served(0));
  world_.run_for(100ms);
  std::vector<std::uint64_t> chunks_read;
  for (const std::uint64_t size : store_.urgent_reads()) chunks_read.push_back(size / (3 * batch_bytes));
  EXPECT_EQ(chunks_read, (std::vector<std::uint64_t>{0, 1, 4})) << "the manifest, the wanted chunk, and those ahead";
  for (int at = 1; at < batches; ++at) EXPECT_EQ(is_served(at), at / 3 != 2) << at;
}

TEST_F(Tiering, RecordsWithOldTimestampsDoNotGetASegmentEach) {
  ASSERT_EQ(operator_.perform(
                operator_.set_config({metadata::config_resource_type::topic, "history"}, "local.retention.ms", "0")),
            errc::none);
  for (int i = 0; i < 100; ++i) {
    write("history", 100);
    world_.run_for(200ms);
  }
  ASSERT_TRUE(await_only_remote());
  EXPECT_EQ(history().remote()->segments.size(), 1U);
}

}  // namespace
}  // namespace moldau::scenarios
