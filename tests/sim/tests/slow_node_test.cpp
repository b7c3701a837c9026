// A node that catches up, or whose disk crawls, must not delay the others.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/steady_writer.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

class SlowNode : public ::testing::Test {
 protected:
  SlowNode() { brokers.start(); }
  ~SlowNode() override {
    EXPECT_TRUE(found.passed()) << ::testing::PrintToString(found.first());
    if (HasFailure()) ADD_FAILURE() << world.report();
    for (const auto& host : world.hosts()) host->kill();
  }

  void create(const std::string& topic, std::vector<std::size_t> replicas) {
    ASSERT_EQ(admin.perform(admin.create_topic(topic, std::move(replicas), {})), errc::none);
    brokers.live(200ms);
  }
  steady_writer& write(steady_writer::options chosen) {
    writers.emplace_back(world, admin.host(), brokers, found, std::move(chosen)).start();
    return writers.back();
  }
  void set_bandwidth(std::size_t node, std::uint64_t bytes_per_s) {
    brokers.at(node).host().disk().faults().bytes_per_second = bytes_per_s;
  }
  metadata::partition state(const std::string& topic) const {
    return *brokers.newest_image()->find_partition(topic, partition_id(0));
  }
  /// Gives node 0 a topic to lead and one to follow, each with more load than a crawling disk takes.
  void load_both_roles(std::int16_t acks) {
    create("led", {0, 1, 2});
    create("followed", {1, 2, 0});
    for (const char* topic : {"led", "followed"}) {
      write({.topic = topic, .acks = acks, .record_bytes = 100'000, .pause = 200ms});
    }
    brokers.live(2s);
  }

  testing::sim::simulator world{3, testing::sim::calm()};
  verdict found;
  broker_group brokers{world, 3, "", found, controller_roles::combined, node_tuning::none};
  cluster_operator admin{world, brokers, found};
  std::deque<steady_writer> writers;
};

TEST_F(SlowNode, ABacklogComesAfterTheWritesOfInSyncReplicas) {
  create("quiet", {0, 1, 2});
  const steady_writer& quiet = write({.topic = "quiet", .acks = -1});
  std::vector<std::string> busy;
  for (std::size_t i = 0; i < 6; ++i)
    create(busy.emplace_back("busy-" + std::to_string(i)), {i % 2 * 2, 1, 2 - (i % 2 * 2)});
  brokers.at(1).stop();
  ASSERT_TRUE(brokers.live_until([&] { return !brokers.at(1).host().running(); }, 30s));
  ASSERT_TRUE(brokers.live_until([&] { return brokers.active_controller() != nullptr; }, 30s));
  for (std::size_t i = 0; i < 120; ++i) {
    ASSERT_EQ(admin.perform(admin.write(busy.at(i % busy.size()), "key", std::string(300'000, 'v'))), errc::none);
  }
  set_bandwidth(1, 4'000'000);
  brokers.live(5s);
  const rt::duration since = world.now();
  brokers.revive();
  ASSERT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, 30s));
  // The disk needs nine seconds for the whole backlog.
  EXPECT_GT(world.now() - since, 4s);
  EXPECT_LT(world.now() - since, 14s);
  EXPECT_LT(quiet.longest_wait_since(since), 500ms);
}

class CrawlingDisk : public SlowNode, public ::testing::WithParamInterface<std::int16_t> {};
INSTANTIATE_TEST_SUITE_P(Acks, CrawlingDisk, ::testing::Values(-1, 1));

TEST_P(CrawlingDisk, LosesItsLeadsAndItsPlaceUntilItHasRecovered) {
  load_both_roles(GetParam());
  set_bandwidth(0, 50'000);
  brokers.live(45s);
  const rt::duration since = world.now();
  brokers.live(40s);
  for (const steady_writer& one : writers) {
    EXPECT_LT(one.longest_wait_since(since), 200ms);
    EXPECT_GT(one.acknowledgements().back().at, world.now() - 1s);
  }
  EXPECT_NE(state("led").leader, broker_id(1));
  for (const char* topic : {"led", "followed"}) EXPECT_EQ(state(topic).isr.size(), 2U) << topic;
  set_bandwidth(0, 0);
  EXPECT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, 2min)) << brokers.find_gap();
  for (steady_writer& one : writers) one.finish();
}

TEST_F(SlowNode, TheControllersSlowDiskDelaysNoChangeOfTheMetadata) {
  const auto slow = static_cast<std::size_t>(brokers.active_controller()->id().value() - 1);
  brokers.at(slow).host().disk().faults().sync_latency = {4s, 4s};
  // The controller writes a record twice a second, and a note of the last committed one each minute.
  for (const rt::duration until = world.now() + 70s; world.now() < until;) {
    const offset before = brokers.newest_image()->provenance.last_offset;
    brokers.live(2s);
    ASSERT_GT(brokers.newest_image()->provenance.last_offset, before);
  }
}

TEST_F(SlowNode, EquallySlowDisksKeepTheirPlaces) {
  load_both_roles(-1);
  for (std::size_t node = 0; node < 3; ++node) set_bandwidth(node, 150'000);
  EXPECT_FALSE(brokers.live_until([&] { return state("led").isr.size() + state("followed").isr.size() < 6; }, 90s));
  EXPECT_EQ(state("led").leader, broker_id(1));
}

TEST_F(SlowNode, ACrawlingDiskReturnsToAPartitionThatNeedsIt) {
  load_both_roles(-1);
  set_bandwidth(0, 100'000);
  ASSERT_TRUE(brokers.live_until([&] { return state("followed").isr.size() == 2; }, 45s));
  for (steady_writer& one : writers) one.finish();
  brokers.at(2).host().kill();
  EXPECT_TRUE(brokers.live_until([&] { return std::ranges::contains(state("followed").isr, broker_id(1)); }, 3min));
}

TEST_F(SlowNode, ACancelledMoveEndsItsHandover) {
  create("t", {0, 1, 2});
  const steady_writer& writer = write({.topic = "t", .record_bytes = 100'000});
  set_bandwidth(1, 1'000'000);
  brokers.live(4s);
  ASSERT_EQ(admin.perform(admin.reassign({"t", partition_id(0)}, std::vector<std::size_t>{1, 2})), errc::none);
  ASSERT_TRUE(state("t").is_handing_over);
  ASSERT_EQ(admin.perform(admin.reassign({"t", partition_id(0)}, std::nullopt)), errc::none);
  EXPECT_FALSE(state("t").is_handing_over);
  EXPECT_EQ(state("t").leader, broker_id(1));
  const std::size_t before = writer.acknowledgements().size();
  EXPECT_TRUE(brokers.live_until([&] { return writer.acknowledgements().size() > before; }, 2s));
}

/// The nodes stop one by one under load, and all but the last one start again.
class StoppedCluster : public SlowNode {
 protected:
  StoppedCluster() {
    create("early", {0, 1, 2});
    create("committed", {0, 1, 2});
    create("late", {0, 1, 2});
    write({.topic = "early"});
    write({.topic = "committed", .acks = -1});
    stop(0);
    stop(1);
    write({.topic = "late"});
    stop(2);
    EXPECT_EQ(writers.back().acknowledgements().size(), 0U) << "no controller could take note of them";
    brokers.at(0).restart();
    brokers.at(1).restart();
    brokers.live(1min);
  }
  void stop(std::size_t node) {
    brokers.live(2s);
    brokers.at(node).stop();
    EXPECT_TRUE(brokers.live_until([&] { return !brokers.at(node).host().running(); }, 1min));
  }
};

TEST_F(StoppedCluster, OnlyAPartitionWithEarlyRecordsWaitsForItsLastLeader) {
  EXPECT_EQ(state("committed").leader, broker_id(2));
  // The wait outlasts the controller.
  for (std::size_t node = 0; node < 2; ++node) {
    stop(node);
    brokers.at(node).restart();
    brokers.live(30s);
  }
  EXPECT_EQ(state("early").leader, no_broker);
  const std::size_t before = writers.front().acknowledgements().size();
  brokers.revive();
  ASSERT_TRUE(brokers.all_ready());
  EXPECT_TRUE(brokers.live_until([&] { return writers.front().acknowledgements().size() > before; }, 1min));
  for (steady_writer& one : writers) one.finish();
  EXPECT_EQ(state("early").early_records, metadata::early_records::written);
}

TEST_F(SlowNode, AnElectionOfAStuckFollowerIsRefusedAndWritesGoOn) {
  create("t", {0, 1, 2});
  ASSERT_EQ(admin.perform(admin.reassign({"t", partition_id(0)}, std::vector<std::size_t>{1, 0, 2})), errc::none);
  steady_writer& writer = write({.topic = "t", .record_bytes = 100'000});
  set_bandwidth(1, 1'000'000);
  brokers.live(8s);
  EXPECT_EQ(admin.perform(admin.elect_preferred("t")), errc::preferred_leader_not_available);
  EXPECT_EQ(state("t").leader, broker_id(1));
  const std::size_t before = writer.acknowledgements().size();
  brokers.live(2s);
  EXPECT_GT(writer.acknowledgements().size(), before);
  set_bandwidth(1, 0);
  writer.finish();
  EXPECT_EQ(writer.duplicates(), 0);
}

}  // namespace
}  // namespace moldau::scenarios
