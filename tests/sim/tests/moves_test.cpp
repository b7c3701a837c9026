// Whole clusters in the simulator, each with one kind of move in a fixed order.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/broker/node.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/changing_rollback.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/partition_mover.hpp"
#include "tests/sim/replica_checker.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// Four brokers, of which the first three are controllers. Topics have one partition with 200 kB.
class MovingCluster : public ::testing::Test {
 protected:
  using nodes = std::vector<std::size_t>;
  static constexpr std::int64_t records = 20;

  void TearDown() override {
    EXPECT_THAT(found_.first(), ::testing::IsEmpty());
    if (HasFailure()) fmt::print("{}\n", world_.report(60));
    for (const auto& host : world_.hosts()) host->kill();
  }

  void start(const nodes& replicas = {0, 1, 2}, const std::string& properties = "") {
    brokers_.emplace(world_, 4, "log.segment.delete.delay.ms=1000\n" + properties, found_);
    checker_.emplace(*brokers_, found_);
    operator_.emplace(world_, *brokers_, found_);
    brokers_->start();
    create("t", replicas);
  }
  void create(const std::string& topic, const nodes& replicas) {
    ASSERT_EQ(operator_->perform(operator_->create_topic(topic, replicas, {})), errc::none);
    brokers_->live(200ms);
    for (std::int64_t i = 0; i < records; ++i) ASSERT_EQ(write(topic), errc::none);
  }
  errc write(const std::string& topic = "t") {
    return operator_->perform(operator_->write(topic, "key", std::string(10'000, 'v')));
  }
  void set_for_cluster(const std::string& name, const std::optional<std::string>& value) {
    ASSERT_EQ(operator_->perform(operator_->set_config({metadata::config_resource_type::broker, ""}, name, value)),
              errc::none);
  }
  /// `side` is "leader" or "follower".
  void throttle(const std::string& side, const std::string& replicas = "*", const std::string& rate = "20000") {
    set_for_cluster(side + ".replication.throttled.rate", rate);
    ASSERT_EQ(operator_->perform(operator_->set_config({metadata::config_resource_type::topic, "t"},
                                                       side + ".replication.throttled.replicas", replicas)),
              errc::none);
  }
  void reassign(const std::optional<nodes>& target) {
    ASSERT_EQ(operator_->perform(operator_->reassign({"t", partition_id(0)}, target)), errc::none);
    brokers_->live(100ms);
  }
  bool is_moving() { return metadata::is_reassigning(*brokers_->newest_image()->find_partition("t", partition_id(0))); }
  rt::duration time_until_moved() {
    const rt::duration begun = world_.now();
    EXPECT_TRUE(brokers_->live_until([&] { return !is_moving(); }, 2min));
    return world_.now() - begun;
  }
  void expect_only_on(const nodes& replicas, std::int64_t end = records) {
    const auto is_settled = [&] { return brokers_->find_gap().empty() && find_leftover_file(*brokers_, "t").empty(); };
    ASSERT_TRUE(brokers_->live_until(is_settled, 1min)) << brokers_->find_gap() << find_leftover_file(*brokers_, "t");
    brokers_->check_replicas("t", 1);
    for (const std::size_t node : replicas) {
      const replica::partition* replica = brokers_->find_replica(node, "t", partition_id(0));
      ASSERT_NE(replica, nullptr);
      EXPECT_EQ(replica->high_watermark(), offset(end));
    }
  }
  std::size_t replicas_on(std::int32_t id) {
    std::size_t out = 0;
    brokers_->newest_image()->topics.for_each([&](const topic_id&, const auto& topic) {
      if (metadata::has_replica(topic->partitions[0]->replicas, broker_id(id))) ++out;
    });
    return out;
  }
  /// Whether any throttle, or the mark of automatic balancing, is set.
  bool has_balancing_configs() {
    bool found = false;
    brokers_->newest_image()->configs.for_each([&](const metadata::config_resource&, const auto& set) {
      for (const auto& [name, value] : *set)
        found = found || name.contains("throttled") || name.contains("in.progress");
    });
    return found;
  }

  testing::sim::simulator world_{7, testing::sim::calm()};
  verdict found_;
  std::optional<broker_group> brokers_;
  std::optional<replica_checker> checker_;
  std::optional<cluster_operator> operator_;
};

TEST_F(MovingCluster, CopiesAtTheLeadersRateButNeverThrottlesInSyncReplicas) {
  start();
  throttle("leader", "0:1,0:2");
  reassign(nodes{3, 1, 2});
  const rt::duration begun = world_.now();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(write(), errc::none);
  EXPECT_LT(world_.now() - begun, 1s);
  // 300 kB at 20 kB/s.
  EXPECT_THAT(time_until_moved(), ::testing::AllOf(::testing::Gt(12s), ::testing::Lt(20s)));
  expect_only_on({1, 2, 3}, records + 10);
}

TEST_F(MovingCluster, CopiesAtTheFollowersRate) {
  start();
  throttle("follower", "0:4");
  reassign(nodes{0, 1, 3});
  EXPECT_THAT(time_until_moved(), ::testing::AllOf(::testing::Gt(8s), ::testing::Lt(14s)));
  expect_only_on({0, 1, 3});
}

TEST_F(MovingCluster, ThrottlesOnlyListedReplicasAndFollowsAChangedRate) {
  start();
  throttle("follower", "0:3,1:4", "1");
  reassign(nodes{0, 1, 3});
  EXPECT_LT(time_until_moved(), 1s);
  reassign(nodes{0, 1, 2});
  brokers_->live(5s);
  EXPECT_TRUE(is_moving());
  set_for_cluster("follower.replication.throttled.rate", "1000000");
  EXPECT_LT(time_until_moved(), 2s);
}

TEST_F(MovingCluster, AnEmptyPartitionDoesNotWaitForTheThrottleBehindLargeOnes) {
  start();
  throttle("follower", "*", "5000");
  reassign(nodes{0, 1, 3});
  // Several, so that some share a lane with "t" and come after it.
  for (const char* topic : {"a", "b", "c", "d", "e", "f", "g", "h"}) {
    const cluster_operator::topic_configs throttled{{"follower.replication.throttled.replicas", "*"}};
    ASSERT_EQ(operator_->perform(operator_->create_topic(topic, {0, 1, 2}, throttled)), errc::none);
    ASSERT_EQ(operator_->perform(operator_->reassign({topic, partition_id(0)}, nodes{0, 1, 3})), errc::none);
  }
  EXPECT_TRUE(brokers_->live_until([&] { return replicas_on(3) == 1; }, 20s));
  EXPECT_TRUE(is_moving());
}

TEST_F(MovingCluster, ASingleReplicaAcceptsWritesWhileItGetsMore) {
  start({0});
  throttle("leader");
  reassign(nodes{0, 1, 2});
  ASSERT_TRUE(is_moving());
  EXPECT_EQ(write(), errc::none);
  expect_only_on({0, 1, 2}, records + 1);
}

TEST_F(MovingCluster, ABrokerThatWasDownDuringTheMovePutsItsOldReplicaAside) {
  start();
  throttle("leader");
  reassign(nodes{3, 1, 2});
  brokers_->live(2s);
  brokers_->at(0).host().kill();
  time_until_moved();
  ASSERT_NE(find_leftover_file(*brokers_, "t"), "");
  ASSERT_TRUE(brokers_->all_ready());
  expect_only_on({1, 2, 3});
}

TEST_F(MovingCluster, ControllersFromAnOlderBackupDoNotDeleteTheOnlyCopy) {
  start({0});
  // The checks assume one history.
  checker_.reset();
  const auto kill_all = [&] {
    for (std::size_t node = 0; node < 4; ++node) brokers_->at(node).host().kill();
  };
  kill_all();
  std::vector<std::map<std::string, std::string>> backups(4);
  for (std::size_t node = 0; node < 4; ++node) {
    const testing::sim::disk& disk = brokers_->at(node).host().disk();
    for (const std::string& path : disk.files()) {
      if (path.contains("__cluster_metadata")) backups[node][path] = disk.content_of(path).value();
    }
  }
  ASSERT_TRUE(brokers_->all_ready());
  reassign(nodes{3});
  time_until_moved();
  brokers_->live(5s);
  ASSERT_EQ(find_leftover_file(*brokers_, "t"), "");
  const std::string first_segment = "00000000000000000000.log";
  const auto only_copy = brokers_->at(3).host().disk().content_of("/data/t-0/" + first_segment);
  kill_all();
  for (std::size_t node = 0; node < 4; ++node) {
    testing::sim::disk& disk = brokers_->at(node).host().disk();
    disk.image().unlink("/data/__cluster_metadata-0");
    for (const auto& [path, content] : backups[node]) disk.put("/" + path, as_bytes(content));
  }
  brokers_->revive();
  for (std::size_t node = 0; node < 4; ++node) {
    ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(node).host().running(); }, 2min));
    EXPECT_THAT(brokers_->at(node).failure()->message, ::testing::HasSubstr("is older than this node's logs"));
    brokers_->at(node).host().disk().put("/data/accept-older-metadata", as_bytes(std::string_view("missing\n")));
  }
  brokers_->revive();
  ASSERT_TRUE(world_.run_until([&] { return brokers_->find_gap().empty(); }, 1min));
  ASSERT_EQ(replicas_on(4), 0U);
  EXPECT_FALSE(brokers_->at(0).host().disk().content_of("/data/accept-older-metadata"));
  const testing::sim::disk& disk = brokers_->at(3).host().disk();
  const std::vector<std::string> files = disk.files();
  const auto kept =
      std::ranges::find_if(files, [&](const auto& path) { return path.ends_with("-stray/" + first_segment); });
  ASSERT_NE(kept, files.end());
  EXPECT_TRUE(only_copy && disk.content_of(*kept) == only_copy);
}

TEST(RollbackScenario, FindsTheFaultIfBrokersHaveNoRecordOfTheMetadata) {
  testing::sim::simulator world(1, testing::sim::calm());
  EXPECT_THAT(run_unnoticed_rollback(world).found.first(),
              ::testing::Contains(::testing::ContainsRegex("is given twice|has lost the acknowledged")));
}

TEST_F(MovingCluster, AChangedBalancingThrottleReachesTheMovesInProgress) {
  start({0, 1, 2}, "moldau.balance.interval.ms=1000\nmoldau.balance.throttle.bytes.per.second=1000\n");
  create("other", {0, 1, 2});
  set_for_cluster("moldau.balance.enable", "true");
  ASSERT_TRUE(brokers_->live_until([&] { return replicas_on(4) > 0; }, 10s));
  brokers_->live(10s);
  ASSERT_TRUE(has_balancing_configs());
  set_for_cluster("moldau.balance.throttle.bytes.per.second", "1000000");
  EXPECT_TRUE(brokers_->live_until([&] { return !has_balancing_configs(); }, 10s));
}

TEST_F(MovingCluster, GoesOnAfterTheTargetAndTheControllerLosePower) {
  start();
  throttle("follower");
  reassign(nodes{3, 1, 2});
  brokers_->live(2s);
  brokers_->at(3).host().crash();
  brokers_->at(static_cast<std::size_t>(brokers_->active_controller()->id().value() - 1)).host().crash();
  brokers_->live(3s);
  ASSERT_TRUE(is_moving());
  ASSERT_TRUE(brokers_->all_ready());
  expect_only_on({1, 2, 3});
}

TEST_F(MovingCluster, PausesBeforeTheTargetsDiskIsFullAndCanBeCancelled) {
  start();
  testing::sim::host& target = brokers_->at(3).host();
  target.disk().faults().capacity_bytes = target.disk().image().allocated() + 150'000;
  throttle("leader", "*", "50000");
  reassign(nodes{3, 1, 2});
  brokers_->live(15s);
  EXPECT_TRUE(is_moving());
  EXPECT_TRUE(brokers_->at(3).ready());
  EXPECT_TRUE(world_.logs().contains(target.name(), "its move to this broker pauses"));
  EXPECT_EQ(write(), errc::none);
  reassign(std::nullopt);
  expect_only_on({0, 1, 2}, records + 1);
}

TEST_F(MovingCluster, DeletingTheTopicRemovesTheUnfinishedCopy) {
  start();
  throttle("leader");
  reassign(nodes{3, 1, 2});
  brokers_->live(2s);
  ASSERT_FALSE(operator_->segments(3, "t-0").empty());
  ASSERT_EQ(operator_->perform(operator_->delete_topic("t")), errc::none);
  EXPECT_TRUE(brokers_->live_until([&] { return find_leftover_file(*brokers_, "t").empty(); }, 10s));
}

TEST_F(MovingCluster, TheNextControllerFinishesFillingANewBrokerAndRemovesTheThrottles) {
  start({0, 1, 2}, "moldau.balance.interval.ms=1000\nmoldau.balance.throttle.bytes.per.second=50000\n");
  for (const char* topic : {"u", "v", "w"}) create(topic, {0, 1, 2});
  brokers_->live(5s);
  ASSERT_EQ(replicas_on(4), 0U);
  set_for_cluster("moldau.balance.enable", "true");
  ASSERT_TRUE(brokers_->live_until([&] { return replicas_on(4) > 0; }, 10s));
  brokers_->live(3s);
  ASSERT_NE(brokers_->find_gap(), "");
  ASSERT_TRUE(has_balancing_configs());
  brokers_->at(static_cast<std::size_t>(brokers_->active_controller()->id().value() - 1)).host().kill();
  brokers_->live(3s);
  ASSERT_TRUE(brokers_->all_ready());
  ASSERT_TRUE(brokers_->live_until([&] { return !has_balancing_configs(); }, 1min));
  for (std::int32_t id = 1; id <= 4; ++id) EXPECT_EQ(replicas_on(id), 3U);
}

TEST_F(MovingCluster, TheControllerStopsFillingABrokerThatIsCordoned) {
  start({0, 1, 2}, "moldau.balance.interval.ms=1000\n");
  // Broker 4's share is 60 replicas, which takes two waves.
  for (int i = 0; i < 79; ++i) {
    ASSERT_EQ(operator_->perform(operator_->create_topic(fmt::format("empty{}", i), {0, 1, 2}, {})), errc::none);
  }
  set_for_cluster("moldau.balance.enable", "true");
  ASSERT_TRUE(brokers_->live_until([&] { return replicas_on(4) > 0; }, 10s));
  ASSERT_EQ(operator_->perform(
                operator_->set_config({metadata::config_resource_type::broker, "4"}, "cordoned.log.dirs", "*")),
            errc::none);
  const std::size_t first_wave = replicas_on(4);
  ASSERT_LE(first_wave, 50U);
  ASSERT_TRUE(brokers_->live_until([&] { return !has_balancing_configs(); }, 1min));
  EXPECT_LE(replicas_on(4), first_wave);
}

TEST_F(MovingCluster, TheControllerReplacesADeadBrokerAfterItsTime) {
  start({3, 0, 1},
        "moldau.balance.enable=true\nmoldau.balance.interval.ms=1000\nmoldau.balance.dead.broker.ms=10000\n");
  brokers_->at(3).host().kill();
  brokers_->live(9s);
  EXPECT_EQ(replicas_on(4), 1U);
  ASSERT_TRUE(brokers_->live_until([&] { return replicas_on(4) == 0 && !has_balancing_configs(); }, 20s));
  ASSERT_TRUE(brokers_->all_ready());
  expect_only_on({0, 1, 2});
}

TEST_F(MovingCluster, TheControllerRedirectsAMoveWhoseTargetStaysDead) {
  start({0, 1, 2}, "moldau.balance.enable=true\nmoldau.balance.interval.ms=1000\nmoldau.balance.dead.broker.ms=3000\n");
  brokers_->at(3).host().kill();
  reassign(nodes{3, 1, 2});
  EXPECT_GT(time_until_moved(), 3s);
  ASSERT_TRUE(brokers_->all_ready());
  expect_only_on({0, 1, 2});
}

TEST_F(MovingCluster, AFollowerLearnsAHighWatermarkThatCrossesTheEpochChange) {
  start({3, 0, 1}, "replica.fetch.wait.max.ms=5000\n");
  const auto host = [&](std::size_t node) -> testing::sim::host& { return brokers_->at(node).host(); };
  const auto follower = [&] { return brokers_->find_replica(0, "t", partition_id(0)); };
  // Node 1 holds back the commit until the responses to node 0 are delayed.
  world_.net().block(host(3), host(1));
  ASSERT_EQ(operator_->perform(operator_->write("t", "key", "last", 100)), errc::request_timed_out);
  ASSERT_EQ(follower()->log().log_end(), offset(records + 1));
  world_.net().block(host(3), host(0));
  world_.net().heal(host(3), host(1));
  brokers_->live(6s);
  const leader_epoch before = follower()->epoch();
  reassign(nodes{3, 0});
  ASSERT_GT(follower()->epoch(), before);
  ASSERT_EQ(follower()->high_watermark(), offset(records));
  world_.net().heal_all();
  EXPECT_TRUE(brokers_->live_until([&] { return follower()->high_watermark() == offset(records + 1); }, 1min));
}

}  // namespace
}  // namespace moldau::scenarios
