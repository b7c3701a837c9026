// Whole clusters in the simulator, each with one fault of replication in a fixed order.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/vote_request.hpp"
#include "core/wire/protocol/vote_response.hpp"
#include "server/broker/admin_port.hpp"
#include "server/broker/fetch_session.hpp"
#include "server/broker/node.hpp"
#include "server/broker/sampling.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/raft/wire_messages.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log_manager.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/replica_checker.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
namespace sim = moldau::testing::sim;

/// Topic "t" has one partition on all three brokers, led by the first.
class ReplicatedCluster : public ::testing::Test {
 protected:
  static constexpr std::int64_t records = 20;

  void TearDown() override {
    EXPECT_THAT(found_.first(), ::testing::IsEmpty());
    if (HasFailure()) fmt::print("{}\n", world_.report(60));
    for (const auto& host : world_.hosts()) host->kill();
  }

  void start(controller_roles roles = controller_roles::combined, const std::string& min_in_sync = "2",
             std::int64_t written = records, cluster_operator::topic_configs configs = {}) {
    configs.emplace_back("min.insync.replicas", min_in_sync);
    first_ = roles == controller_roles::combined ? 0 : 3;
    brokers_.emplace(world_, first_ + 3, "leader.imbalance.check.interval.seconds=10\n", found_, roles);
    checker_.emplace(*brokers_, found_);
    operator_.emplace(world_, *brokers_, found_);
    brokers_->start();
    ASSERT_EQ(operator_->perform(operator_->create_topic("t", {node(0), node(1), node(2)}, std::move(configs))),
              errc::none);
    brokers_->live(200ms);
    for (std::int64_t i = 0; i < written; ++i) ASSERT_EQ(write(), errc::none);
  }
  /// The index in the group of the first, second or third broker.
  [[nodiscard]] std::size_t node(std::size_t broker) const { return first_ + broker; }
  broker_process& process(std::size_t broker) { return brokers_->at(node(broker)); }
  replica::partition* replica_on(std::size_t broker) {
    return brokers_->find_replica(node(broker), "t", partition_id(0));
  }
  errc write() { return operator_->perform(operator_->write("t", "key", std::string(100, 'v'))); }
  bool leads(std::size_t broker) { return replica_on(broker) != nullptr && replica_on(broker)->leads(); }
  bool said(std::size_t broker, std::string_view text) {
    return world_.logs().contains(process(broker).host().name(), text);
  }
  void stop(std::size_t broker) {
    process(broker).stop();
    ASSERT_TRUE(brokers_->live_until([&] { return !process(broker).host().running(); }, 30s));
  }
  using disk_files = std::map<std::string, std::string>;
  disk_files files_of(std::size_t broker) {
    disk_files out;
    const sim::disk& disk = process(broker).host().disk();
    for (const std::string& path : disk.files()) out[path] = disk.content_of(path).value();
    return out;
  }
  void replace_files(std::size_t broker, const disk_files& files) {
    operator_->wipe(node(broker));
    for (const auto& [path, content] : files) process(broker).host().disk().put("/" + path, as_bytes(content));
  }
  void crash_all() {
    for (std::size_t i = 0; i < brokers_->size(); ++i) brokers_->at(i).host().crash(sim::power_cut::lose_all());
  }
  void flip_bit_in_the_middle(std::size_t broker) {
    const std::string path = operator_->segments(node(broker), "t-0").front();
    sim::disk& disk = process(broker).host().disk();
    ASSERT_TRUE(disk.corrupt(path, disk.content_of(path)->size() / 2 + 80));
  }
  void expect_all_in_sync() {
    ASSERT_TRUE(brokers_->all_ready());
    ASSERT_TRUE(brokers_->live_until([&] { return brokers_->find_gap().empty(); }, 1min)) << brokers_->find_gap();
  }
  void expect_all_records_everywhere() {
    ASSERT_NO_FATAL_FAILURE(expect_all_in_sync());
    brokers_->check_replicas("t", 1);
    for (std::size_t broker = 0; broker < 3; ++broker) EXPECT_EQ(replica_on(broker)->high_watermark(), offset(records));
  }
  std::string metrics_of(std::size_t index) {
    broker::node& of = *brokers_->at(index).node();
    broker::node_sample sample = world_.run(brokers_->at(index).host(), broker::take_sample(of, true));
    broker::complete(operator_->host().core().files(), sample);
    return of.registry().text() + broker::to_text(sample);
  }
  /// A consumer's fetch, which names no leader epoch.
  static rt::task<errc> fetch(session& over, std::int64_t from) {
    wire::protocol::fetch_request request;
    request.max_wait_ms = 500;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.session_epoch = -1;
    auto& topic = request.topics.emplace_back();
    topic.topic = "t";
    topic.partitions.push_back({.fetch_offset = offset(from), .partition_max_bytes = 1 << 20});
    if (!over.connected() && !co_await over.connect()) co_return errc::network_exception;
    const auto got = co_await over.call<wire::protocol::fetch_response>(request, 11);
    co_return got ? got->message.responses.at(0).partitions.at(0).error_code : errc::network_exception;
  }

  sim::simulator world_{7, sim::calm()};
  verdict found_;
  std::size_t first_ = 0;
  std::optional<broker_group> brokers_;
  std::optional<replica_checker> checker_;
  std::optional<cluster_operator> operator_;
};

TEST_F(ReplicatedCluster, SaysThatADeadReplicaHoldsBackTheRemovalOfTombstones) {
  start(controller_roles::combined, "2", 0,
        {{"cleanup.policy", "compact"},
         {"segment.ms", "1000"},
         {"delete.retention.ms", "1"},
         {"min.cleanable.dirty.ratio", "0"}});
  stop(2);
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({});
  ASSERT_TRUE(builder.append(process(0).host().wall_ms(), as_bytes(std::string_view("gone")), std::nullopt));
  ASSERT_TRUE(replica_on(0)->append(builder.finish(codecs).value(), true));
  for (int round = 0; round < 3; ++round) {
    brokers_->live(2s);
    ASSERT_EQ(write(), errc::none);
    brokers_->live(16s);
  }
  EXPECT_TRUE(said(0, "t-0 keeps tombstones and transaction markers beyond delete.retention.ms until broker(s) 3 are"));
  EXPECT_THAT(metrics_of(0), HasSubstr("\nmoldau_replicas_keeping_tombstones 1\n"));
  ASSERT_TRUE(brokers_->all_ready());
  ASSERT_TRUE(brokers_->live_until([&] { return brokers_->find_gap().empty(); }, 1min));
  EXPECT_THAT(metrics_of(0), HasSubstr("\nmoldau_replicas_keeping_tombstones 0\n"));
}

TEST_F(ReplicatedCluster, AWipedAndUnregisteredBrokerDoesNotLead) {
  start(controller_roles::dedicated);
  stop(2);
  stop(1);
  operator_->wipe(node(1));
  ASSERT_EQ(operator_->perform(operator_->unregister(node(1))), errc::none);
  process(0).host().pause(30s);
  process(1).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return leads(1); }, 29s));
  EXPECT_TRUE(said(1, "moldau cluster elect"));
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, AFlippedBitOnTheLastLeaderCostsNoRecordAfterAllNodesCrashed) {
  start();
  crash_all();
  flip_bit_in_the_middle(0);
  for (const std::size_t broker : {0U, 1U}) process(broker).restart();
  EXPECT_TRUE(brokers_->live_until([&] { return leads(1); }, 1min));
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, ALossIsRememberedThoughTheDamagedBrokerRestartsAgain) {
  start(controller_roles::dedicated);
  crash_all();
  flip_bit_in_the_middle(0);
  for (std::size_t i = 0; i <= node(0); ++i) brokers_->at(i).restart();
  ASSERT_TRUE(brokers_->live_until([&] { return process(0).ready(); }, 1min));
  stop(0);
  process(0).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return leads(0); }, 30s));
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, ABrokerThatIsRestoredFromAnOldBackupWaitsForTheOthers) {
  start(controller_roles::dedicated, "2", records / 2);
  stop(0);
  const disk_files backup = files_of(0);
  process(0).restart();
  ASSERT_TRUE(brokers_->live_until([&] { return leads(0); }, 1min));
  for (std::int64_t i = 0; i < records / 2; ++i) ASSERT_EQ(write(), errc::none);
  for (const std::size_t broker : {2U, 1U, 0U}) stop(broker);
  replace_files(0, backup);
  process(0).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return leads(0); }, 30s));
  EXPECT_TRUE(said(0, "predate this broker's last run"));
  expect_all_records_everywhere();
}

/// Connections go to the cores in turn, so the number of earlier ones decides the core of the next.
class EarlierConnections : public ReplicatedCluster, public ::testing::WithParamInterface<std::int64_t> {};

TEST_P(EarlierConnections, AStopEndsARequestThatWaitsForThePartitionOfAnotherCore) {
  start(controller_roles::dedicated, "2", GetParam());
  for (const std::size_t follower : {1U, 2U}) process(follower).host().pause(5min);
  EXPECT_NE(operator_->perform(operator_->write("t", "key", "value", 600'000)), errc::none);
  // Until the followers are fenced, so that none can take the lead over.
  brokers_->live(10s);
  stop(0);
}

INSTANTIATE_TEST_SUITE_P(OnEitherCore, EarlierConnections, ::testing::Values(2, 3));

/// The first broker is restored from a snapshot of its last run, and leads before the others return.
class RestoredSnapshot : public ReplicatedCluster {
 protected:
  /// A broker that seems to have crashed leads alone only if it can commit alone.
  void restore_and_lead(const std::string& min_in_sync, bool seems_cleanly_stopped) {
    start(controller_roles::dedicated, min_in_sync, records / 2);
    disk_files snapshot = files_of(0);
    for (std::int64_t i = 0; i < records / 2; ++i) ASSERT_EQ(write(), errc::none);
    // Until the followers' high watermarks are in their checkpoints.
    brokers_->live(7s);
    // It would rightly object to an in-sync replica that lacks committed records.
    checker_.reset();
    for (const std::size_t broker : {2U, 1U, 0U}) stop(broker);
    const std::string marker = "data/.kafka_cleanshutdown";
    if (seems_cleanly_stopped) snapshot[marker] = files_of(0).at(marker);
    replace_files(0, snapshot);
    process(0).restart();
    ASSERT_TRUE(brokers_->live_until([&] { return leads(0); }, 1min));
  }
};

TEST_F(RestoredSnapshot, WaitsForASecondReplicaAfterAPowerCut) {
  start(controller_roles::dedicated, "2", records / 2);
  const disk_files snapshot = files_of(0);
  // The power goes before any checkpoint shows these as committed.
  for (std::int64_t i = 0; i < records / 2; ++i) ASSERT_EQ(write(), errc::none);
  checker_.reset();
  crash_all();
  replace_files(0, snapshot);
  for (std::size_t i = 0; i <= node(0); ++i) brokers_->at(i).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return leads(0); }, 40s));
  EXPECT_TRUE(said(0, "Start broker(s) 5, 6"));
  expect_all_records_everywhere();
}

TEST_F(RestoredSnapshot, GivesWayToAWholeCopyThoughAnIneligibleOneReturnsFirst) {
  restore_and_lead("2", true);
  process(2).restart();
  brokers_->live(10s);
  EXPECT_TRUE(said(2, "t-0 keeps its committed records from offset 10 to 20"));
  expect_all_records_everywhere();
}

TEST_F(RestoredSnapshot, ThatCanCommitAloneIsReplacedByTheCommandThatTheFollowersName) {
  restore_and_lead("1", false);
  ASSERT_EQ(write(), errc::none);
  ASSERT_TRUE(brokers_->all_ready());
  brokers_->live(10s);
  EXPECT_TRUE(said(1, "moldau cluster elect --unclean t"));
  stop(0);
  brokers_->live(3s);
  ASSERT_EQ(operator_->perform(operator_->elect_uncleanly("t")), errc::none);
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, ABrokerThatCrashesAgainAndAgainIsNotTakenForAnOldBackup) {
  start(controller_roles::dedicated);
  for (auto time = 0ms; time < 60ms; time += 3ms) {
    process(0).host().crash(sim::power_cut::lose_all());
    process(0).restart();
    world_.run_for(time);
  }
  expect_all_records_everywhere();
  EXPECT_FALSE(said(0, "predate this broker's last run"));
}

/// The parameter is the index of the segment whose files are deleted.
class MissingSegment : public ReplicatedCluster, public ::testing::WithParamInterface<std::size_t> {
 protected:
  void SetUp() override {
    start(controller_roles::dedicated, "2", 0, {{"segment.ms", "1000"}});
    for (std::int64_t i = 0; i < records; ++i) {
      if (i % 5 == 0) brokers_->live(2s);
      ASSERT_EQ(write(), errc::none);
    }
    brokers_->live(1s);
    for (const std::size_t broker : {2U, 1U, 0U}) stop(broker);
  }
  void delete_segment(std::size_t broker) {
    const std::vector<std::string> segments = operator_->segments(node(broker), "t-0");
    ASSERT_EQ(segments.size(), 4);
    const std::string& path = segments[GetParam()];
    disk_files files = files_of(broker);
    std::erase_if(files, [&](const auto& file) { return file.first.starts_with(path.substr(0, path.rfind('.'))); });
    replace_files(broker, files);
  }
};

TEST_P(MissingSegment, IsFetchedAgainThoughItsBrokerLeadsFirstAndRestartsAgain) {
  delete_segment(0);
  process(0).restart();
  ASSERT_TRUE(brokers_->live_until([&] { return leads(0); }, 1min));
  stop(0);
  process(0).restart();
  ASSERT_TRUE(brokers_->all_ready());
  ASSERT_TRUE(brokers_->live_until([&] { return !replica_on(0)->log().is_damaged(); }, 1min));
  expect_all_records_everywhere();
  for (std::size_t broker = 0; broker < 3; ++broker) {
    EXPECT_EQ(replica_on(broker)->log().log_start(), offset(0));
    EXPECT_EQ(replica_on(broker)->log().size_bytes(), replica_on(1)->log().size_bytes());
  }
  EXPECT_EQ(operator_->segments(node(1), "t-0").size(), 4);
}

TEST_P(MissingSegment, OnEveryBrokerCostsNoOtherRecord) {
  for (std::size_t broker = 0; broker < 3; ++broker) delete_segment(broker);
  ASSERT_TRUE(brokers_->all_ready());
  brokers_->live(30s);
  EXPECT_EQ(write(), errc::none);
  brokers_->live(1s);
  for (std::size_t broker = 0; broker < 3; ++broker) {
    EXPECT_EQ(replica_on(broker)->high_watermark(), offset(records + 1));
    EXPECT_EQ(replica_on(broker)->log().log_start(), offset(GetParam() == 0 ? 5 : 0));
  }
}

INSTANTIATE_TEST_SUITE_P(OldestAndMiddle, MissingSegment, ::testing::Values(0, 1));

TEST_F(ReplicatedCluster, TwoOfThreeNodesServeAfterAPowerCutAndFillTheThird) {
  start(controller_roles::combined, "1");
  crash_all();
  for (const std::size_t broker : {1U, 2U}) process(broker).restart();
  EXPECT_TRUE(brokers_->live_until([&] { return leads(1) || leads(2); }, 8s));
  operator_->wipe(node(0));
  expect_all_records_everywhere();
  EXPECT_EQ(brokers_->sum_of_counter("kafka_controller_controllerstats_uncleanleaderelections_total"), 0);
}

TEST_F(ReplicatedCluster, AVoterWithAFlippedBitInItsMetadataElectsNoStaleVoter) {
  start(controller_roles::dedicated);
  brokers_->at(2).host().kill();
  brokers_->live(20s);
  crash_all();
  const std::string path = operator_->segments(0, "__cluster_metadata-0").front();
  sim::disk& disk = brokers_->at(0).host().disk();
  ASSERT_TRUE(disk.corrupt(path, 30));
  for (const std::size_t voter : {0U, 2U}) brokers_->at(voter).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return brokers_->active_controller() != nullptr; }, 30s));
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, AVoterThatIsRestoredFromABackupElectsNoStaleVoter) {
  start(controller_roles::combined, "2", records / 2);
  stop(0);
  const disk_files backup = files_of(0);
  process(0).restart();
  ASSERT_TRUE(brokers_->live_until([&] { return leads(0); }, 1min));
  stop(2);
  for (std::int64_t i = 0; i < records / 2; ++i) ASSERT_EQ(write(), errc::none);
  for (const std::size_t broker : {1U, 0U}) stop(broker);
  replace_files(0, backup);
  for (const std::size_t broker : {0U, 2U}) process(broker).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return brokers_->active_controller() != nullptr; }, 30s));
  EXPECT_TRUE(said(0, "predates this controller's last run"));
  EXPECT_TRUE(said(0, "heard from every voter: start node 2"));
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, AVoterKeepsItsLogAndSaysWhyWhenARestoredVoterGaveItsEpochASecondLeader) {
  start(controller_roles::dedicated);
  // The checks assume one history.
  checker_.reset();
  const auto first = static_cast<std::size_t>(brokers_->active_controller()->id().value() - 1);
  const auto kill = [&](std::size_t index) { brokers_->at(index).host().kill(); };
  const auto leader_among = [&](std::size_t a, std::size_t b) {
    return world_.run_until(
        [&] { return brokers_->at(a).ready() && brokers_->at(b).ready() && brokers_->active_controller() != nullptr; },
        1min);
  };
  const std::size_t stale = (first + 1) % 3;
  const std::size_t whole = (first + 2) % 3;
  for (std::size_t i = 0; i < brokers_->size(); ++i) kill(i);
  sim::disk& disk = brokers_->at(first).host().disk();
  disk_files backup;
  for (const std::string& path : disk.files()) backup[path] = disk.content_of(path).value();
  for (const std::size_t voter : {first, whole}) brokers_->at(voter).restart();
  ASSERT_TRUE(leader_among(first, whole));
  const leader_epoch epoch = brokers_->active_controller()->metadata().quorum().epoch();
  world_.run_for(2s);
  for (const std::size_t voter : {first, whole}) kill(voter);
  operator_->wipe(first);
  for (const auto& [path, content] : backup) disk.put("/" + path, as_bytes(content));
  for (const std::size_t voter : {first, stale}) brokers_->at(voter).restart();
  ASSERT_TRUE(leader_among(first, stale));
  ASSERT_EQ(brokers_->active_controller()->metadata().quorum().epoch(), epoch);
  world_.run_for(20s);
  broker_process& returning = brokers_->at(whole);
  returning.restart();
  ASSERT_TRUE(world_.run_until([&] { return !returning.host().running(); }, 30s));
  EXPECT_THAT(returning.failure()->message, HasSubstr("has another history of this cluster"));
}

TEST_F(ReplicatedCluster, AVoterThatCrashesBeforeItFetchesItsRegistrationIsNotTakenForABackup) {
  start();
  for (auto time = 0ms; time < 60ms; time += 2ms) {
    process(0).host().crash(sim::power_cut::lose_all());
    process(0).restart();
    world_.run_for(time);
  }
  expect_all_records_everywhere();
  EXPECT_FALSE(said(0, "predates this controller's last run"));
}

TEST_F(ReplicatedCluster, AStartingVoterGivesNoVoteBeforeItKnowsItsLog) {
  start();
  crash_all();
  process(0).host().disk().faults().slow = 1;
  process(0).restart();
  const auto ask = [](session& over, bool& granted) -> rt::task<errc> {
    const raft::peer_request empty_candidate{
        .to = {.id = broker_id(1)}, .from = {.id = broker_id(2)}, .epoch = leader_epoch(100)};
    if (!co_await over.connect()) co_return errc::network_exception;
    const auto got = co_await over.call<wire::protocol::vote_response>(raft::to_vote(empty_candidate, std::nullopt), 2);
    if (!got) co_return errc::network_exception;
    granted = raft::read_answer(got->message).granted;
    co_return raft::read_answer(got->message).error;
  };
  bool granted = false;
  const auto is_answered = [&] {
    session candidate("candidate", operator_->host().core(), {process(0).host().name(), 9093}, found_);
    return operator_->perform(ask(candidate, granted)) == errc::none;
  };
  ASSERT_TRUE(brokers_->live_until(is_answered, 10min));
  EXPECT_FALSE(granted);
}

TEST_F(ReplicatedCluster, ACombinedNodeKeepsRunningWhenTheQuorumFailsDuringItsRegistration) {
  start();
  // With a new disk it has to wait for the end of its earlier session.
  const std::size_t waiting = brokers_->active_controller() == process(0).node() ? 1 : 0;
  process(waiting).host().kill();
  operator_->wipe(waiting);
  process(waiting).restart();
  ASSERT_TRUE(brokers_->live_until([&] { return said(waiting, "can't register yet"); }, 9s));
  for (const std::size_t other : {1 - waiting, std::size_t{2}}) process(other).host().kill();
  brokers_->live(90s);
  EXPECT_TRUE(process(waiting).host().running());
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, ARefusalThatArrivesDuringAPauseDoesNotEndTheRegistration) {
  start(controller_roles::dedicated);
  // After the pause, the response races with the request's timeout.
  for (int round = 0; round < 20; ++round) {
    process(0).host().kill();
    operator_->wipe(node(0));
    process(0).restart();
    brokers_->live(2s);
    ASSERT_FALSE(process(0).ready());
    // The controller delays its response to the next retry until the broker is paused.
    for (std::size_t i = 0; i < first_; ++i) brokers_->at(i).host().pause(700ms);
    brokers_->live(600ms);
    process(0).host().pause(15s);
    brokers_->live(16s);
    ASSERT_TRUE(process(0).host().running()) << round;
    expect_all_records_everywhere();
  }
}

/// The parameter says whether the second broker had made the folder of a new topic before all nodes crashed.
class MissingFolder : public ReplicatedCluster, public ::testing::WithParamInterface<bool> {};

TEST_P(MissingFolder, CountsAsAWholeReplicaOnlyIfItWasNeverMade) {
  const bool was_made = GetParam();
  start(controller_roles::dedicated);
  stop(2);
  const disk_files before_the_topic = files_of(1);
  ASSERT_EQ(operator_->perform(operator_->create_topic("new", {node(0), node(1), node(2)}, {})), errc::none);
  brokers_->live(200ms);
  crash_all();
  disk_files files = files_of(1);
  ASSERT_GT(std::erase_if(files, [](const auto& file) { return file.first.contains("/new-0/"); }), 0U);
  replace_files(1, was_made ? files : before_the_topic);
  for (std::size_t i = 0; i < brokers_->size(); ++i) {
    if (i != node(0)) brokers_->at(i).restart();
  }
  const auto is_led = [&] {
    const replica::partition* replica = brokers_->find_replica(node(1), "new", partition_id(0));
    return replica != nullptr && replica->leads();
  };
  EXPECT_EQ(brokers_->live_until(is_led, 40s), !was_made);
  expect_all_records_everywhere();
}

INSTANTIATE_TEST_SUITE_P(OfANewTopic, MissingFolder, ::testing::Bool());

TEST_F(ReplicatedCluster, TheOthersKeepTheirDataWhenAWipedNodeFoundsAClusterOfItsOwn) {
  start();
  const std::string cluster_id = process(1).node()->cluster_id();
  process(0).host().kill();
  operator_->wipe(0);
  brokers_->reconfigure(0, "controller.quorum.voters=\ncontroller.quorum.bootstrap.servers=broker-1:9093\n");
  // The checks assume one cluster.
  process(0).restart();
  world_.run_for(30s);
  ASSERT_TRUE(process(0).ready());
  EXPECT_NE(process(0).node()->cluster_id(), cluster_id);
  EXPECT_TRUE(said(1, "stop it, empty its directories") || said(2, "stop it, empty its directories"));
  process(0).host().kill();
  operator_->wipe(0);
  brokers_->reconfigure(0, "");
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, AnUncleanElectionIsCounted) {
  start(controller_roles::dedicated);
  stop(2);
  ASSERT_EQ(write(), errc::none);
  checker_.reset();
  for (const std::size_t broker : {0U, 1U}) stop(broker);
  process(2).restart();
  EXPECT_FALSE(brokers_->live_until([&] { return leads(2); }, 20s));
  ASSERT_EQ(operator_->perform(operator_->elect_uncleanly("t")), errc::none);
  EXPECT_TRUE(brokers_->live_until([&] { return leads(2); }, 5s));
  EXPECT_EQ(brokers_->sum_of_counter("kafka_controller_controllerstats_uncleanleaderelections_total"), 1);
}

TEST_F(ReplicatedCluster, ALeaderWhoseFollowerTripsOverDamageHandsOverAndRepairsItself) {
  start();
  // After a clean stop recovery reads nothing, and no batch is cached any more.
  stop(0);
  flip_bit_in_the_middle(0);
  ASSERT_TRUE(brokers_->all_ready());
  ASSERT_TRUE(brokers_->live_until([&] { return leads(0); }, 20s));
  process(2).host().kill();
  operator_->wipe(node(2));
  process(2).restart();
  EXPECT_TRUE(brokers_->live_until([&] { return !leads(0); }, 1min));
  expect_all_records_everywhere();
  EXPECT_TRUE(said(0, "is damaged at or after offset 10"));
}

TEST_F(ReplicatedCluster, AWrongByteInAnotherBatchOfEachReplicaCostsNoRecord) {
  start();
  const auto segment_of = [&](std::size_t broker) { return operator_->segments(node(broker), "t-0").front(); };
  const std::string intact = process(0).host().disk().content_of(segment_of(0)).value();
  for (std::size_t broker = 0; broker < 3; ++broker) {
    stop(broker);
    const std::size_t batch = 3 + 6 * broker;
    ASSERT_TRUE(process(broker).host().disk().corrupt(segment_of(broker), batch * (intact.size() / records) + 100));
    expect_all_in_sync();
  }
  for (std::size_t broker = 0; broker < 3; ++broker) {
    const std::string path = segment_of(broker);
    storage::log_manager& logs = process(broker).node()->logs();
    const topic_id_partition id = replica_on(broker)->id();
    const unsigned core = logs.logs().at(id).core;
    const storage::read_options as_consumer{.from = offset(0), .upper_bound = offset(records), .verifies = true};
    static_cast<void>(world_.run(process(broker).host(), logs.find(core, id)->read(as_consumer), core));
    const auto is_repaired = [&] {
      return process(broker).host().disk().content_of(path) == intact &&
             replica_on(broker)->log().integrity() == storage::log_integrity::intact;
    };
    ASSERT_TRUE(brokers_->live_until([&] { return said(broker, "is fetched again") && is_repaired(); }, 1min));
    expect_all_in_sync();
  }
  expect_all_records_everywhere();
}

TEST_F(ReplicatedCluster, FollowersAreQuietAndKeepFewSessionsAfterTopicsCameAndWent) {
  start();
  for (std::size_t turn = 0; turn < 12; ++turn) {
    const std::string name = fmt::format("gone-{}", turn);
    ASSERT_EQ(operator_->perform(operator_->create_topic(name, {turn % 3, (turn + 1) % 3, (turn + 2) % 3}, {})),
              errc::none);
    brokers_->live(600ms);
    ASSERT_EQ(operator_->perform(operator_->delete_topic(name)), errc::none);
  }
  for (std::size_t leader = 0; leader < 3; ++leader) {
    for (int i = 0; i < 4; ++i) {
      const std::string name = fmt::format("kept-{}-{}", leader, i);
      ASSERT_EQ(operator_->perform(operator_->create_topic(name, {leader, (leader + 1) % 3, (leader + 2) % 3}, {})),
                errc::none);
      brokers_->live(100ms);
    }
  }
  checker_->check_quiet();
  for (std::size_t broker = 0; broker < 3; ++broker) {
    broker::node& of = *process(broker).node();
    EXPECT_LE(of.shard_of(0).sessions().size() + of.shard_of(1).sessions().size(), 4U)
        << "two followers with two lanes each";
  }
}

TEST_F(ReplicatedCluster, AFollowerThatCannotReachItsLeaderIsLoggedAndShownInTheMetrics) {
  start(controller_roles::dedicated);
  world_.net().partition(process(0).host(), process(2).host());
  ASSERT_TRUE(brokers_->live_until([&] { return write() == errc::none; }, 1min));
  brokers_->live(40s);
  EXPECT_TRUE(said(0, "broker 6 has left the in-sync replicas of 1 partition(s): t-0 went from [4, 5, 6] to [4, 5]"));
  EXPECT_TRUE(said(2, "can't fetch 1 partition(s) from broker 4 at broker-4:9092"));
  const std::string text = metrics_of(node(0));
  EXPECT_THAT(text, HasSubstr("\nkafka_cluster_partition_underreplicated{topic=\"t\",partition=\"0\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("\nkafka_cluster_partition_atminisr{topic=\"t\",partition=\"0\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("\nkafka_server_replicamanager_isrshrinks_total 1\n"));
  EXPECT_THAT(
      text, HasSubstr(fmt::format("\nmoldau_partition_follower_lag{{topic=\"t\",partition=\"0\",follower=\"6\"}} {}\n",
                                  replica_on(0)->log().log_end().value() - records)));
  EXPECT_THAT(metrics_of(node(1)),
              HasSubstr("\nkafka_cluster_partition_underreplicated{topic=\"t\",partition=\"0\"} 0\n"));
  world_.net().heal_all();
  ASSERT_TRUE(brokers_->live_until([&] { return brokers_->find_gap().empty(); }, 1min));
  EXPECT_EQ(brokers_->sum_of_counter("kafka_server_replicamanager_isrexpands_total"), 1);
}

TEST_F(ReplicatedCluster, AStoppingBrokerAnswersNotLeaderUntilItsConsumerHasLeft) {
  start();
  session consumer("consumer", operator_->host().core(), {process(0).host().name(), 9092}, found_);
  ASSERT_EQ(operator_->perform(fetch(consumer, records)), errc::none);
  process(0).stop();
  // It retries once a second, and refreshes its metadata only after the fourth try.
  for (int attempt = 0; attempt < 4; ++attempt) {
    brokers_->live(1s);
    EXPECT_EQ(operator_->perform(fetch(consumer, records)), errc::not_leader_or_follower) << attempt;
  }
  EXPECT_TRUE(brokers_->live_until([&] { return !process(0).host().running(); }, 3s));
  EXPECT_FALSE(said(1, "can't"));
}

TEST_F(ReplicatedCluster, ABrokerWithoutClientsStopsAtOnce) {
  start();
  brokers_->live(2s);
  process(0).stop();
  EXPECT_TRUE(brokers_->live_until([&] { return !process(0).host().running(); }, 3s));
}

}  // namespace
}  // namespace moldau::scenarios
