// Whole clusters in the simulator whose brokers have several disks, and one with many idle partitions.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/directory_status.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log_manager.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/replica_checker.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

/// Three combined nodes.
class ThreeNodes : public ::testing::Test {
 protected:
  void TearDown() override {
    EXPECT_THAT(found_.first(), ::testing::IsEmpty());
    if (HasFailure()) fmt::print("{}\n", world_.report(60));
    for (const auto& host : world_.hosts()) host->kill();
  }
  void start(const std::string& properties) {
    brokers_.emplace(world_, 3, properties, found_);
    operator_.emplace(world_, *brokers_, found_);
    brokers_->start();
  }
  void create(const std::string& topic, const std::vector<std::size_t>& replicas = {0, 1, 2}) {
    ASSERT_EQ(operator_->perform(operator_->create_topic(topic, replicas, {})), errc::none);
  }
  errc write(const std::string& topic = "t") {
    return operator_->perform(operator_->write(topic, "key", std::string(10'000, 'v')));
  }
  metadata::partition state(const std::string& topic = "t") {
    return *brokers_->newest_image()->find_partition(topic, partition_id(0));
  }
  testing::sim::disk& disk(std::size_t node) { return brokers_->at(node).host().disk(); }
  void expect_all_in_sync() {
    ASSERT_TRUE(brokers_->all_ready());
    ASSERT_TRUE(brokers_->live_until([&] { return brokers_->find_gap().empty(); }, 1min)) << brokers_->find_gap();
    brokers_->check_replicas("t", 1);
  }

  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  std::optional<broker_group> brokers_;
  std::optional<cluster_operator> operator_;
};

TEST_F(ThreeNodes, FullDisksRefuseProducersUntilRetentionHasMadeRoom) {
  start("log.segment.delete.delay.ms=1000\n");
  create("t");
  brokers_->live(200ms);
  for (std::size_t node = 0; node < 3; ++node) disk(node).faults().capacity_bytes = 2'000'000;
  brokers_->live(2s);
  int written = 0;
  errc refusal = errc::none;
  while (written < 200 && (refusal = write()) == errc::none) ++written;
  EXPECT_EQ(refusal, errc::kafka_storage_error);
  EXPECT_GT(written, 150);
  brokers_->live(15s);
  EXPECT_EQ(brokers_->sum_of_counter("moldau_log_directory_full"), 3);
  EXPECT_EQ(state().isr.size(), 3U);
  for (std::size_t node = 0; node < 3; ++node) brokers_->at(node).host().crash();
  expect_all_in_sync();
  EXPECT_EQ(write(), errc::kafka_storage_error);
  ASSERT_EQ(
      operator_->perform(operator_->set_config({metadata::config_resource_type::topic, "t"}, "retention.ms", "1")),
      errc::none);
  ASSERT_TRUE(brokers_->live_until([&] { return brokers_->sum_of_counter("moldau_log_directory_full") == 0; }, 15s));
  EXPECT_EQ(write(), errc::none);
}

TEST_F(ThreeNodes, AFollowerWithAFullDiskPausesAndCatchesUpLater) {
  start("");
  create("t");
  brokers_->live(200ms);
  disk(2).faults().capacity_bytes = 1'000'000;
  brokers_->live(2s);
  for (int i = 0; i < 120; ++i) {
    // Some time out until the follower has left the in-sync replicas.
    const errc code = write();
    ASSERT_THAT(code, ::testing::AnyOf(errc::none, errc::request_timed_out));
  }
  EXPECT_EQ(state().isr.size(), 2U);
  EXPECT_TRUE(world_.logs().contains("broker-3", "this broker's disk is full"));
  disk(2).faults().capacity_bytes = 100'000'000;
  expect_all_in_sync();
}

TEST_F(ThreeNodes, ANodeWhoseOnlyDiskHangsStopsSoThatOthersLead) {
  start("");
  create("t");
  brokers_->live(200ms);
  ASSERT_EQ(write(), errc::none);
  disk(0).set_hung_directory("/data");
  EXPECT_FALSE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 25s));
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 15s));
  EXPECT_THAT(brokers_->at(0).failure()->message, HasSubstr("the disk of /data hangs"));
  ASSERT_TRUE(world_.run_until([&] { return state().leader == broker_id(2); }, 15s));
  disk(0).set_hung_directory("");
  expect_all_in_sync();
  EXPECT_EQ(write(), errc::none);
}

TEST_F(ThreeNodes, StalledAcknowledgementsAreReportedThoughNoCallHangs) {
  brokers_.emplace(world_, 1, "min.insync.replicas=1\n", found_);
  operator_.emplace(world_, *brokers_, found_);
  brokers_->start();
  create("t", {0});
  brokers_->live(10s);
  const auto problems = [&] { return brokers_->at(0).node()->directories().status(0).problems; };
  EXPECT_THAT(problems(), ::testing::IsEmpty());
  // The first write also syncs the leader epochs and their folder.
  disk(0).faults().sync_latency = {3s, 3s};
  write();
  ASSERT_TRUE(brokers_->live_until([&] { return !problems().empty(); }, 7s));
  EXPECT_THAT(problems(), ::testing::ElementsAre(HasSubstr("acknowledgements in /data are stalled")));
  EXPECT_TRUE(world_.logs().contains("broker-1", "acknowledgements in /data are stalled"));
  disk(0).faults() = {};
  EXPECT_TRUE(brokers_->live_until([&] { return problems().empty(); }, 20s));
  EXPECT_TRUE(world_.logs().contains("broker-1", "are no longer stalled"));
}

TEST_F(ThreeNodes, ADiskThatKeepsWritingIsReportedAsSlowAndNeverHangs) {
  for (const bool are_acks_synced : {true, false}) {
    SCOPED_TRACE(are_acks_synced);
    if (are_acks_synced) {
      start("");
      create("t");
    } else {
      brokers_->reconfigure(0, "log.flush.ack=false\n");
      brokers_->at(0).restart();
      expect_all_in_sync();
    }
    brokers_->live(2s);
    const auto problems = [&] { return brokers_->at(0).node()->directories().status(0).problems; };
    disk(0).faults().bytes_per_second = 1000;
    operator_->perform(operator_->write("t", "key", std::string(70'000, 'v'), 1000));
    ASSERT_TRUE(brokers_->live_until([&] { return !problems().empty(); }, 7s));
    for (int second = 0; second < 50; ++second) {
      ASSERT_THAT(problems(), ::testing::ElementsAre(HasSubstr(are_acks_synced ? "are stalled" : "is slow")));
      brokers_->live(1s);
      ASSERT_TRUE(brokers_->at(0).ready());
    }
    disk(0).faults().bytes_per_second = 0;
    EXPECT_TRUE(brokers_->live_until([&] { return problems().empty(); }, 15s));
  }
  EXPECT_FALSE(world_.logs().contains("broker-1", "hangs"));
}

TEST_F(ThreeNodes, TheOnlyControllerWaitsForItsHungDisk) {
  brokers_.emplace(world_, 1, "min.insync.replicas=1\n", found_);
  operator_.emplace(world_, *brokers_, found_);
  brokers_->start();
  create("t", {0});
  disk(0).set_hung_directory("/data");
  brokers_->live(2min);
  ASSERT_TRUE(brokers_->at(0).ready());
  EXPECT_THAT(brokers_->at(0).node()->directories().describe_awaited_disk(), HasSubstr("the disk of /data hangs"));
  disk(0).set_hung_directory("");
  brokers_->live(15s);
  EXPECT_EQ(brokers_->at(0).node()->directories().describe_awaited_disk(), "");
  EXPECT_EQ(write(), errc::none);
  disk(0).set_hung_directory("/data");
  brokers_->at(0).stop();
  EXPECT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 40s));
}

TEST_F(ThreeNodes, NewReplicasAndProducersWaitForInodes) {
  start("");
  create("t");
  brokers_->live(200ms);
  ASSERT_EQ(write(), errc::none);
  disk(0).faults().inodes = disk(0).files().size();
  brokers_->live(2s);
  EXPECT_EQ(write(), errc::kafka_storage_error);
  create("new", {0});
  brokers_->live(5s);
  EXPECT_EQ(brokers_->find_replica(0, "new", partition_id(0)), nullptr);
  EXPECT_THAT(
      brokers_->at(0).node()->directories().status(0).problems,
      ::testing::ElementsAre(HasSubstr("free inodes, so producers are refused"), HasSubstr("1 new replica(s) wait")));
  disk(0).faults().inodes = 100'000;
  brokers_->live(3s);
  EXPECT_EQ(write(), errc::none);
  EXPECT_EQ(write("new"), errc::none);
  EXPECT_THAT(brokers_->at(0).node()->directories().status(0).problems, ::testing::IsEmpty());
}

/// The first node leads "t" on /disk-a and "other" on /disk-b. Each has 100 kB.
class SeveralDisks : public ThreeNodes {
 protected:
  void SetUp() override {
    start(fmt::format("{}log.segment.delete.delay.ms=1000\nlog.dir.failure.timeout.ms=20000\n",
                      several_directories_property));
    checker_.emplace(*brokers_, found_);
    for (const auto& [topic, directory] : {std::pair("t", "/disk-a"), std::pair("other", "/disk-b")}) {
      create(topic);
      brokers_->live(200ms);
      ASSERT_EQ(move(directory, topic), errc::none);
      brokers_->live(1s);
      for (int i = 0; i < 10; ++i) ASSERT_EQ(write(topic), errc::none);
    }
  }
  errc move(const std::string& directory, const std::string& topic = "t") {
    return operator_->perform(operator_->move_log(0, {topic, partition_id(0)}, directory));
  }
  void throttle(const std::optional<std::string>& rate) {
    ASSERT_EQ(operator_->perform(operator_->set_config({metadata::config_resource_type::broker, "1"},
                                                       "replica.alter.log.dirs.io.max.bytes.per.second", rate)),
              errc::none);
  }
  /// Of the first node's replica; empty while it is closed.
  std::string folder() {
    const replica::partition* replica = brokers_->find_replica(0, "t", partition_id(0));
    return replica == nullptr ? std::string() : replica->log().directory();
  }
  void kill_disk_a() {
    disk(0).set_dead_directory("/disk-a");
    EXPECT_EQ(write(), errc::kafka_storage_error);
    ASSERT_TRUE(brokers_->live_until([&] { return state().leader == broker_id(2); }, 1s));
    brokers_->live(200ms);
  }
  void restart() {
    brokers_->at(0).stop();
    ASSERT_TRUE(brokers_->live_until([&] { return !brokers_->at(0).host().running(); }, 1min));
    ASSERT_TRUE(brokers_->all_ready());
  }

  std::optional<replica_checker> checker_;
};

TEST_F(SeveralDisks, AFailedDiskLosesItsLeadersWhileTheNodeServesTheOthers) {
  kill_disk_a();
  EXPECT_THAT(state().isr, ::testing::ElementsAre(broker_id(2), broker_id(3)));
  EXPECT_EQ(write(), errc::none);
  brokers_->live(30s);
  EXPECT_EQ(state("other").leader, broker_id(1));
  EXPECT_EQ(write("other"), errc::none);
  EXPECT_EQ(folder(), "");
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 1U);
  EXPECT_EQ(move("/disk-b"), errc::kafka_storage_error);
  EXPECT_EQ(move("/disk-a", "other"), errc::kafka_storage_error);
  disk(0).set_dead_directory("");
  restart();
  expect_all_in_sync();
  EXPECT_EQ(folder(), "/disk-a/t-0");
}

TEST_F(SeveralDisks, AFollowersFailedDiskDelaysNoWrite) {
  create("followed", {1, 0, 2});
  brokers_->live(200ms);
  ASSERT_EQ(move("/disk-a", "followed"), errc::none);
  brokers_->live(1s);
  disk(0).set_dead_directory("/disk-a");
  const rt::duration begun = world_.now();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(write("followed"), errc::none);
  EXPECT_LT(world_.now() - begun, 1s);
}

TEST_F(SeveralDisks, AFailedReplayOfTheJournalIsNotRetried) {
  for (int i = 0; i < 10; ++i) ASSERT_EQ(operator_->perform(operator_->write("t", "key", "small")), errc::none);
  brokers_->at(0).host().kill();
  disk(0).set_unreadable({{.path_prefix = "/disk-a/.moldau-journal-"}});
  brokers_->at(0).restart();
  ASSERT_TRUE(world_.run_until([&] { return disk(0).bad_reads() > 0; }, 10s));
  disk(0).set_unreadable(std::nullopt);
  ASSERT_TRUE(brokers_->all_ready());
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 1U);
  restart();
  expect_all_in_sync();
}

TEST_F(SeveralDisks, AnUnreadablePageCostsOnlyItsReplicaWhichIsFetchedAgain) {
  disk(0).set_unreadable({{.path_prefix = "/disk-a/t-0/", .path_suffix = ".log", .from = 4096, .to = 8192}});
  broker::node& node = *brokers_->at(0).node();
  const topic_id_partition id = brokers_->find_replica(0, "t", partition_id(0))->id();
  const unsigned core = node.logs().logs().at(id).core;
  const storage::read_options first_batch{.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false};
  EXPECT_FALSE(world_.run(brokers_->at(0).host(), node.logs().find(core, id)->read(first_batch), core));
  EXPECT_TRUE(brokers_->live_until([&] { return state().leader == broker_id(2); }, 5s));
  EXPECT_EQ(state("other").leader, broker_id(1));
  ASSERT_TRUE(brokers_->live_until([&] { return world_.logs().contains("broker-1", "is fetched again"); }, 5s));
  // The new file lies on other sectors.
  disk(0).set_unreadable(std::nullopt);
  EXPECT_EQ(node.directories().failed_count(), 0U);
  expect_all_in_sync();
}

TEST_F(SeveralDisks, AHungDiskLosesItsLeadersWhileTheNodeServesTheOthers) {
  disk(0).set_hung_directory("/disk-a");
  EXPECT_NE(write(), errc::none);
  const rt::duration deadline = world_.now() + 35s;
  while (state().leader == broker_id(1) && world_.now() < deadline) {
    ASSERT_EQ(write("other"), errc::none);
    brokers_->live(1s);
  }
  EXPECT_EQ(state().leader, broker_id(2));
  brokers_->live(1s);
  EXPECT_EQ(write(), errc::none);
  EXPECT_THAT(brokers_->at(0).node()->directories().status(1).problems,
              ::testing::ElementsAre(HasSubstr("the disk of /disk-a hangs")));
  // Work that all directories share goes on: the metadata, new and deleted logs, and checkpoints.
  create("new", {0});
  brokers_->live(200ms);
  EXPECT_EQ(write("new"), errc::none);
  const auto checkpoint = disk(0).content_of("/disk-b/recovery-point-offset-checkpoint");
  EXPECT_EQ(write("other"), errc::none);
  brokers_->live(70s);
  EXPECT_NE(disk(0).content_of("/disk-b/recovery-point-offset-checkpoint"), checkpoint);
  EXPECT_EQ(state("other").leader, broker_id(1));

  brokers_->at(0).stop();
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 20s));
  EXPECT_TRUE(disk(0).content_of("/disk-b/.kafka_cleanshutdown"));
  EXPECT_FALSE(disk(0).content_of("/disk-a/.kafka_cleanshutdown"));
  disk(0).set_hung_directory("");
  expect_all_in_sync();
}

TEST_F(SeveralDisks, AFollowersHungDiskDoesNotHoldUpItsOtherDisks) {
  // Enough of them that some share a connection with a replica on the hung disk.
  const auto topic = [](int number) { return fmt::format("followed-{}", number); };
  constexpr int topics = 12;
  for (int i = 0; i < topics; ++i) {
    create(topic(i), {1, 0, 2});
    brokers_->live(200ms);
    ASSERT_EQ(move(i % 2 == 0 ? "/disk-a" : "/disk-b", topic(i)), errc::none);
  }
  brokers_->live(2s);
  disk(0).set_hung_directory("/disk-a");
  for (int i = 0; i < topics; i += 2) {
    EXPECT_EQ(operator_->perform(operator_->write(topic(i), "key", "value", 100)), errc::request_timed_out);
  }
  brokers_->live(8s);
  for (int i = 1; i < topics; i += 2) {
    EXPECT_EQ(operator_->perform(operator_->write(topic(i), "key", "value", 1000)), errc::none) << i;
  }
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 0U);
}

TEST_F(SeveralDisks, AHangThatHasJustBegunHoldsUpOtherWorkOnlyUntilItIsNoticed) {
  // The first checkpoint with this write, and the record of the next change of the metadata, both meet the hang.
  ASSERT_EQ(write(), errc::none);
  disk(0).set_hung_directory("/disk-a");
  create("elsewhere", {1});
  brokers_->live(8s);
  EXPECT_EQ(brokers_->at(0).host().path_blocking_shared_worker(), "");
  const rt::duration begun = world_.now();
  create("new", {0});
  brokers_->live(200ms);
  EXPECT_EQ(write("new"), errc::none);
  EXPECT_LT(world_.now() - begun, 2s);
  const auto checkpoint = disk(0).content_of("/disk-b/replication-offset-checkpoint");
  EXPECT_EQ(write("other"), errc::none);
  brokers_->live(7s);
  EXPECT_NE(disk(0).content_of("/disk-b/replication-offset-checkpoint"), checkpoint);
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 0U);
  disk(0).set_hung_directory("");
  expect_all_in_sync();
}

TEST_F(SeveralDisks, ARemovalWaitsForItsStalledDiskWithoutHoldingUpTheMetadata) {
  disk(0).set_hung_directory("/disk-a");
  brokers_->live(8s);
  EXPECT_EQ(move("/disk-a", "other"), errc::kafka_storage_error);
  const rt::duration begun = world_.now();
  EXPECT_EQ(operator_->perform(operator_->delete_topic("t")), errc::none);
  create("new", {0});
  brokers_->live(200ms);
  EXPECT_EQ(write("new"), errc::none);
  EXPECT_LT(world_.now() - begun, 2s);
  EXPECT_EQ(folder(), "");
  disk(0).set_hung_directory("");
  brokers_->live(5s);
  EXPECT_EQ(disk(0).image().find("/disk-a/t-0"), nullptr);
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 0U);
}

TEST_F(SeveralDisks, AShortHangFailsNothing) {
  disk(0).set_hung_directory("/disk-a");
  brokers_->live(20s);
  EXPECT_TRUE(world_.logs().contains("broker-1", "the disk of /disk-a hangs"));
  create("elsewhere", {1});
  create("new", {0});
  brokers_->live(200ms);
  EXPECT_NE(brokers_->at(0).node()->view().image->find_topic("new"), nullptr) << "the metadata has waited for the disk";
  disk(0).set_hung_directory("");
  brokers_->live(1min);
  EXPECT_EQ(write("new"), errc::none);
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 0U);
  EXPECT_EQ(state().leader, broker_id(1));
  EXPECT_EQ(write(), errc::none);
}

TEST_F(SeveralDisks, ADiskThatRespondsAfterItsFailureStaysOfflineAndLetsTheNodeStopCleanly) {
  throttle("20000");
  ASSERT_EQ(move("/disk-b"), errc::none);
  disk(0).set_hung_directory("/disk-a");
  for (int i = 0; i < 3; ++i) create(fmt::format("new-{}", i), {0});
  brokers_->live(40s);
  disk(0).set_hung_directory("");
  brokers_->live(5s);
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 1U);
  EXPECT_EQ(state().leader, broker_id(2));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(write(fmt::format("new-{}", i)), errc::none) << i;
  brokers_->at(0).stop();
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 20s));
  EXPECT_EQ(brokers_->at(0).host().ended(), testing::sim::ending::exited);
  expect_all_in_sync();
}

TEST_F(SeveralDisks, AStartWithAHungDiskEndsAndNamesIt) {
  disk(0).set_hung_directory("/disk-a");
  brokers_->at(0).restart();
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 40s));
  EXPECT_THAT(brokers_->at(0).failure()->message, HasSubstr("the disk of /disk-a hangs"));
}

TEST_F(SeveralDisks, AStartWithAFailedDiskLeavesItsReplicasOfflineAndANewDiskIsFilled) {
  kill_disk_a();
  restart();
  EXPECT_TRUE(brokers_->live_until([&] { return state("other").isr.size() == 3; }, 10s));
  brokers_->live(10s);
  EXPECT_EQ(folder(), "") << "it could fill the other disks";
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 1U);
  create("new");
  brokers_->live(200ms);
  EXPECT_EQ(write("new"), errc::none);
  disk(0).set_dead_directory("");
  disk(0).image().unlink("/disk-a");
  restart();
  expect_all_in_sync();
  EXPECT_EQ(folder(), "/disk-a/t-0");
}

TEST_F(SeveralDisks, AStartLeavesOutADiskWithOneUnreadableFile) {
  for (const std::string file : {".kafka_cleanshutdown", ".moldau-incarnations", "meta.properties"}) {
    brokers_->at(0).stop();
    ASSERT_TRUE(brokers_->live_until([&] { return !brokers_->at(0).host().running(); }, 1min));
    disk(0).set_dead_directory("/disk-a/" + file);
    ASSERT_TRUE(brokers_->all_ready()) << file;
    EXPECT_EQ(folder(), "") << file;
    disk(0).set_dead_directory("");
    restart();
    expect_all_in_sync();
  }
}

TEST_F(SeveralDisks, TheOnlyReplicaWaitsForItsDisk) {
  create("alone", {0});
  brokers_->live(200ms);
  ASSERT_EQ(move("/disk-a", "alone"), errc::none);
  brokers_->live(1s);
  ASSERT_EQ(write("alone"), errc::none);
  kill_disk_a();
  EXPECT_EQ(state("alone").leader, no_broker);
  restart();
  brokers_->live(10s);
  EXPECT_EQ(state("alone").leader, no_broker);
  disk(0).set_dead_directory("");
  restart();
  expect_all_in_sync();
  EXPECT_EQ(brokers_->find_replica(0, "alone", partition_id(0))->high_watermark(), offset(1));
}

TEST_F(SeveralDisks, ANewLogGoesToAnotherDiskWhenAnIdleOneHasDied) {
  for (const char* topic : {"t", "other"}) ASSERT_EQ(move("/data", topic), errc::none);
  brokers_->live(70s);
  disk(0).set_dead_directory("/disk-a");
  create("new", {0});
  brokers_->live(200ms);
  EXPECT_EQ(write("new"), errc::none);
  EXPECT_EQ(brokers_->at(0).node()->directories().failed_count(), 1U);
}

TEST_F(SeveralDisks, TheMetadataDiskStopsTheNode) {
  disk(0).set_dead_directory("/data");
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 10s));
  EXPECT_THAT(brokers_->at(0).failure()->message, HasSubstr("/data/"));
}

TEST_F(SeveralDisks, ALeaderThatCannotTellTheControllerStops) {
  for (const std::size_t node : {1U, 2U}) brokers_->at(node).host().kill();
  disk(0).set_dead_directory("/disk-a");
  EXPECT_NE(write(), errc::none);
  EXPECT_FALSE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 10s));
  ASSERT_TRUE(world_.run_until([&] { return !brokers_->at(0).host().running(); }, 20s));
  EXPECT_THAT(brokers_->at(0).failure()->message, HasSubstr("log.dir.failure.timeout.ms"));
}

TEST_F(SeveralDisks, AThrottledMoveTakesWritesAndKeepsTheLeader) {
  const leader_epoch epoch = state().leader_epoch;
  const directory_id before = state().directory_of(broker_id(1));
  throttle("20000");
  const rt::duration begun = world_.now();
  ASSERT_EQ(move("/disk-b"), errc::none);
  for (int i = 0; i < 10; ++i) ASSERT_EQ(write(), errc::none);
  ASSERT_TRUE(brokers_->live_until([&] { return folder() == "/disk-b/t-0"; }, 1min));
  // 200 kB at 20 kB/s.
  EXPECT_THAT(world_.now() - begun, ::testing::AllOf(::testing::Gt(8s), ::testing::Lt(13s)));
  brokers_->live(2s);
  EXPECT_EQ(write(), errc::none);
  EXPECT_EQ(state().leader_epoch, epoch);
  EXPECT_NE(state().directory_of(broker_id(1)), before);
  EXPECT_EQ(state().directory_of(broker_id(1)), state("other").directory_of(broker_id(1)));
  EXPECT_THAT(disk(0).files(), ::testing::Not(::testing::Contains(::testing::StartsWith("disk-a/t-0"))));
  expect_all_in_sync();
}

TEST_F(SeveralDisks, AMoveGoesOnAfterAPowerCut) {
  throttle("20000");
  ASSERT_EQ(move("/disk-b"), errc::none);
  brokers_->at(0).host().crash(testing::sim::power_cut::lose_all());
  ASSERT_TRUE(brokers_->all_ready());
  EXPECT_TRUE(brokers_->live_until([&] { return folder() == "/disk-b/t-0"; }, 1min));
  expect_all_in_sync();
}

TEST_F(SeveralDisks, ACancelledMoveAndADeletedTopicLeaveNoCopy) {
  throttle("1000");
  ASSERT_EQ(move("/disk-b"), errc::none);
  ASSERT_EQ(move("/data", "other"), errc::none);
  brokers_->live(2s);
  ASSERT_NE(find_future_file(*brokers_), "");
  EXPECT_EQ(move("/disk-a"), errc::none);
  EXPECT_EQ(operator_->perform(operator_->delete_topic("other")), errc::none);
  throttle(std::nullopt);
  brokers_->live(2s);
  EXPECT_EQ(find_future_file(*brokers_), "");
  EXPECT_EQ(folder(), "/disk-a/t-0");
}

TEST_F(SeveralDisks, AMoveToADiskThatDiesLeavesTheReplicaWhereItIs) {
  throttle("20000");
  ASSERT_EQ(move("/disk-b"), errc::none);
  brokers_->live(1s);
  disk(0).set_dead_directory("/disk-b");
  brokers_->live(2s);
  EXPECT_EQ(state().leader, broker_id(1));
  EXPECT_EQ(write(), errc::none);
  EXPECT_EQ(state("other").leader, broker_id(2));
}

TEST_F(SeveralDisks, RefusesUnknownAndCordonedDirectoriesAndRemembersOneForAComingReplica) {
  EXPECT_EQ(move("/elsewhere"), errc::log_dir_not_found);
  EXPECT_EQ(move("/data", "unknown"), errc::unknown_topic_or_partition);
  ASSERT_EQ(operator_->perform(
                operator_->set_config({metadata::config_resource_type::broker, "1"}, "cordoned.log.dirs", "/data")),
            errc::none);
  create("late", {1});
  brokers_->live(200ms);
  EXPECT_EQ(move("/data"), errc::invalid_replica_assignment);
  EXPECT_EQ(move("/disk-b/", "late"), errc::replica_not_available);
  ASSERT_EQ(operator_->perform(operator_->reassign({"late", partition_id(0)}, std::vector<std::size_t>{0})),
            errc::none);
  brokers_->live(2s);
  EXPECT_TRUE(disk(0).content_of("/disk-b/late-0/partition.metadata"));
}

/// The first node leads "t" and sixty idle topics.
class IdlePartitions : public ThreeNodes {
 protected:
  static constexpr int idle_topics = 60;

  void SetUp() override {
    start("");
    create("t");
  }
  void add_idle_topics() {
    for (int i = 0; i < idle_topics; ++i) create(fmt::format("idle-{}", i));
    brokers_->live(3s);
  }
  /// How often leaders and followers look at a partition for twenty writes.
  std::pair<double, double> work_of_writes() {
    const auto count = [&] {
      return std::pair(brokers_->sum_of_counter("kafka_server_brokertopicmetrics_totalfetchrequests_total"),
                       brokers_->sum_of_counter("moldau_replica_fetcher_partition_checks_total"));
    };
    const auto before = count();
    for (int i = 0; i < 20; ++i) EXPECT_EQ(write(), errc::none);
    return {count().first - before.first, count().second - before.second};
  }
};

TEST_F(IdlePartitions, AddNoWorkToAWrite) {
  brokers_->live(3s);
  const auto [leaders_alone, followers_alone] = work_of_writes();
  ASSERT_GT(leaders_alone, 0);
  ASSERT_GT(followers_alone, 0);
  add_idle_topics();
  const auto [leaders, followers] = work_of_writes();
  EXPECT_LE(leaders, 1.2 * leaders_alone);
  EXPECT_LE(followers, 1.2 * followers_alone);
}

TEST_F(IdlePartitions, WriteNothingToTheDiskWhenTheirLeaderDies) {
  add_idle_topics();
  brokers_->live(10s);
  const std::uint64_t before = disk(1).changes();
  brokers_->at(0).host().kill();
  const auto is_led = [&] { return brokers_->find_replica(1, "idle-59", partition_id(0))->leads(); };
  ASSERT_TRUE(brokers_->live_until(is_led, 20s));
  brokers_->live(500ms);
  // A file for each new leader would be five changes each. The quorum's election and the metadata log's writes remain.
  EXPECT_LT(disk(1).changes() - before, std::uint64_t{2} * idle_topics);
  EXPECT_EQ(write("idle-59"), errc::none);
}

TEST_F(IdlePartitions, AreReplicatedAtOnceAfterALongSilence) {
  brokers_->live(1min);
  const rt::duration begun = world_.now();
  EXPECT_EQ(write(), errc::none);
  EXPECT_LT(world_.now() - begun, 100ms);
}

TEST_F(IdlePartitions, KeepASlowFollowerInSyncAfterALongSilence) {
  brokers_->live(1min);
  const std::int32_t epoch = state().partition_epoch;
  // Longer than the leader's checks are apart, and shorter than replica.lag.time.max.ms and the broker's session.
  const std::size_t slow = brokers_->active_controller()->id() == broker_id(3) ? 1 : 2;
  brokers_->at(slow).host().pause(6s);
  EXPECT_EQ(operator_->perform(operator_->write("t", "key", "value", 20'000)), errc::none);
  brokers_->live(2s);
  EXPECT_EQ(state().partition_epoch, epoch);
}

}  // namespace
}  // namespace moldau::scenarios
