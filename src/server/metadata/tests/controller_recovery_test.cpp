#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "cluster.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "server/metadata/partition_records.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::metadata {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

/// Three brokers and topic "t", whose only partition has the replicas 1, 2 and 3 and is led by 1.
class ControllerRecovery : public cluster {
 protected:
  static constexpr std::int64_t grace_ms = 9000;

  struct log_state {
    std::int64_t end = 100;
    log_condition condition = log_condition::intact;
    std::int32_t last_epoch = 0;
    bool has_role = true;
  };

  void begin(std::string_view min_in_sync = "2") {
    for (std::int32_t id = 1; id <= 3; ++id) add_broker(id);
    auto t = asked_topic("t", -1, -1);
    t.assignments.push_back(
        {.partition_index = partition_id(0), .broker_ids = {broker_id(1), broker_id(2), broker_id(3)}});
    t.configs.push_back({.name = "min.insync.replicas", .value = min_in_sync});
    ASSERT_EQ(create({t}).topics.front().error_code, errc::none);
  }
  const partition& state() { return partition_of("t"); }
  std::int32_t leader() { return state().leader.value(); }
  std::int64_t broker_epoch(std::int32_t id) { return controller_->latest().find_broker(broker_id(id))->epoch; }

  /// A new controller takes over and has heard from nobody, as after a power cut.
  void lose_everything() {
    auto committed = std::make_shared<image>();
    for (const auto& record : log_) ASSERT_TRUE(apply_record(*committed, as_bytes(record), nullptr));
    committed->seal();
    activate(committed, offset(1000));
  }
  void restart(std::int32_t id, bool clean = false) {
    auto again = registration(id, ++incarnation_);
    if (clean) again.previous_broker_epoch = broker_epoch(id);
    ASSERT_EQ(append(controller_->register_broker(again, now_ms_)).response.error_code, errc::none);
  }
  void report(std::int32_t id, const log_state& log) {
    const replica_report one{.partition = {controller_->latest().find_topic("t")->id, partition_id(0)},
                             .current_epoch = log.has_role ? state().leader_epoch : no_leader_epoch,
                             .last_epoch = leader_epoch(log.last_epoch),
                             .log_end = offset(log.end),
                             .condition = log.condition};
    const auto encoded = encode_replica_reports({&one, 1});
    wire::protocol::broker_heartbeat_request r;
    r.broker_id = broker_id(id);
    r.broker_epoch = broker_epoch(id);
    r.current_metadata_offset = offset(1'000'000);
    r.unknown_tags.push_back({.tag = replica_reports_tag, .data = encoded});
    ASSERT_EQ(append(controller_->heartbeat(r, now_ms_, arena_)).response.error_code, errc::none);
  }
  /// All brokers crash; these return, in the order of their ids, and report their logs.
  void crash_and_return(const std::map<std::int32_t, log_state>& back) {
    lose_everything();
    for (const auto& [id, log] : back) restart(id);
    for (const auto& [id, log] : back) report(id, log);
  }
  void stop_cleanly(std::int32_t id) {
    for (int i = 0; i < 3; ++i) {
      for (std::int32_t other = 1; other <= 3; ++other) {
        if (other == id || !controller_->latest().find_broker(broker_id(other))->fenced) heartbeat(other, other == id);
      }
    }
    ASSERT_TRUE(controller_->latest().find_broker(broker_id(id))->fenced);
  }
  void shrink_to(const std::vector<std::int32_t>& isr) {
    wire::protocol::alter_partition_request r;
    r.broker_id = state().leader;
    r.broker_epoch = broker_epoch(leader());
    auto& topic = r.topics.emplace_back();
    topic.topic_id = controller_->latest().find_topic("t")->id;
    auto& to = topic.partitions.emplace_back();
    to.leader_epoch = state().leader_epoch;
    to.partition_epoch = state().partition_epoch;
    for (const std::int32_t id : isr) to.new_isr.emplace_back(id);
    ASSERT_EQ(append(controller_->alter_partition(r, now_ms_)).response.topics.at(0).partitions.at(0).error_code,
              errc::none);
  }

  std::uint8_t incarnation_ = 1;
};

TEST_F(ControllerRecovery, TwoIntactReplicasElectTheLongerLogAtOnce) {
  begin();
  crash_and_return({{2, {.end = 100}}, {3, {.end = 101}}});
  EXPECT_EQ(leader(), 3);
  EXPECT_FALSE(state().recovering);
}

TEST_F(ControllerRecovery, AFollowerWithCommittedRecordsReplacesALeaderThatLacksThem) {
  begin();
  shrink_to({1});
  report(2, {.condition = log_condition::ahead_of_leader});
  EXPECT_EQ(leader(), 2);
  EXPECT_THAT(state().isr, ElementsAre(broker_id(2)));
  EXPECT_THAT(state().eligible_leader_replicas, ElementsAre(broker_id(3)));
  EXPECT_EQ(state().unclean_epoch, no_leader_epoch);
}

TEST_F(ControllerRecovery, AShortLeaderStaysIfItMayHaveCommittedWithoutTheFollower) {
  begin("1");
  shrink_to({1});
  report(2, {.condition = log_condition::ahead_of_leader});
  EXPECT_EQ(leader(), 1);
}

TEST_F(ControllerRecovery, TheEpochOfAnUncleanElectionOutlivesTheRecoveryAndASnapshot) {
  begin();
  const log_state incomplete{.condition = log_condition::incomplete};
  crash_and_return({{1, incomplete}, {2, incomplete}, {3, incomplete}});
  ASSERT_TRUE(state().recovering);
  const leader_epoch elected_in = state().leader_epoch;
  shrink_to({1, 2, 3});
  stop_cleanly(leader());
  ASSERT_GT(state().leader_epoch, elected_in);
  EXPECT_EQ(state().unclean_epoch, elected_in);
  image loaded;
  for (const auto& each : log_) ASSERT_TRUE(apply_record(loaded, as_bytes(each), nullptr));
  const shared_bytes record = partition_to_record(loaded.find_topic("t")->id, state(), loaded.metadata_version());
  ASSERT_TRUE(apply_record(loaded, record, nullptr));
  EXPECT_EQ(*loaded.find_topic("t")->find(partition_id(0)), state());
}

TEST_F(ControllerRecovery, TwoIntactReplicasServeEvenIfOneInSyncIsEnoughToCommit) {
  begin("1");
  crash_and_return({{2, {}}, {3, {}}});
  EXPECT_EQ(leader(), 2);
  EXPECT_THAT(state().eligible_leader_replicas, IsEmpty()) << "the leader commits without them from now on";
  EXPECT_THAT(state().last_known_eligible_leader_replicas, IsEmpty());
}

TEST_F(ControllerRecovery, ALaterEpochBeatsALongerLog) {
  begin();
  crash_and_return({{2, {.end = 150, .last_epoch = 1}}, {3, {.end = 120, .last_epoch = 2}}});
  EXPECT_EQ(leader(), 3);
}

TEST_F(ControllerRecovery, ALogThatRetentionHasEmptiedCountsByItsEnd) {
  begin();
  crash_and_return({{2, {.end = 50, .last_epoch = 3}}, {3, {.end = 100, .last_epoch = -1}}});
  EXPECT_EQ(leader(), 3);
}

TEST_F(ControllerRecovery, OneIntactReplicaThatCannotCommitAloneWaitsForASecond) {
  begin();
  crash_and_return({{2, {}}});
  now_ms_ += 100 * grace_ms;
  report(2, {});
  EXPECT_EQ(leader(), -1);
  restart(3);
  report(3, {.end = 110});
  EXPECT_EQ(leader(), 3);
}

TEST_F(ControllerRecovery, TheLeaderEpochSkipsThoseThatALogHasFromLostMetadata) {
  begin();
  crash_and_return({{2, {.last_epoch = 50, .has_role = false}}, {3, {.last_epoch = 40, .has_role = false}}});
  EXPECT_GT(state().leader_epoch, leader_epoch(50));
}

TEST_F(ControllerRecovery, OneIntactReplicaWaitsForTheOthersBeforeItLeads) {
  begin("1");
  crash_and_return({{2, {}}});
  now_ms_ += grace_ms - 1;
  report(2, {});
  EXPECT_EQ(leader(), -1);
  ++now_ms_;
  report(2, {});
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, ALastLeaderWithAMissingTailLosesToALongerLog) {
  begin();
  crash_and_return({{1, {.end = 40}}, {2, {.end = 100}}});
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, ReplicasThatMayLackRecordsWaitForTheThird) {
  for (const log_condition condition : {log_condition::incomplete, log_condition::unsynced}) {
    start({});
    begin();
    const log_state doubtful{.end = 40, .condition = condition};
    crash_and_return({{1, doubtful}, {2, doubtful}});
    now_ms_ += 100 * grace_ms;
    report(1, doubtful);
    EXPECT_EQ(leader(), -1);
    restart(3);
    report(3, {.end = 100, .condition = condition});
    EXPECT_EQ(leader(), 3);
    EXPECT_EQ(state().recovering, condition == log_condition::incomplete);
  }
}

TEST_F(ControllerRecovery, ATornLogNeedsASecondOneToBeComparedWith) {
  begin();
  const log_state torn{.condition = log_condition::torn};
  crash_and_return({{2, torn}});
  now_ms_ += 100 * grace_ms;
  report(2, torn);
  EXPECT_EQ(leader(), -1);
  restart(3);
  report(3, torn);
  now_ms_ += grace_ms;
  report(3, torn);
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, ATornLogDoesNotWaitForABrokerThatIsBackWithANewDisk) {
  begin();
  shrink_to({1, 2});
  const log_state torn{.condition = log_condition::torn};
  crash_and_return({{2, torn}, {3, {.end = 40}}});
  now_ms_ += grace_ms;
  report(2, torn);
  EXPECT_EQ(leader(), -1);
  auto replaced = registration(1, ++incarnation_);
  replaced.log_dirs = {small_uuid(200)};
  ASSERT_EQ(append(controller_->register_broker(replaced, now_ms_)).response.error_code, errc::none);
  heartbeat(1);
  report(2, torn);
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, AReplicaThatWasOutOfSyncDoesNotWinByALaterEpoch) {
  begin();
  shrink_to({1, 2});
  crash_and_return({{2, {.end = 100, .last_epoch = 1}}, {3, {.end = 100, .last_epoch = 2}}});
  now_ms_ += grace_ms;
  report(2, {.end = 100, .last_epoch = 1});
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, AnUnregisteredBrokerIsNotEligibleWhenItReturns) {
  begin();
  stop_cleanly(3);
  stop_cleanly(2);
  ASSERT_THAT(state().eligible_leader_replicas, ElementsAre(broker_id(2)));
  wire::protocol::unregister_broker_request r;
  r.broker_id = broker_id(2);
  append(controller_->unregister_broker(r, now_ms_, arena_));
  EXPECT_THAT(state().eligible_leader_replicas, IsEmpty());
  controller_->broker_disconnected(broker_id(1));
  append(controller_->broker_died(broker_id(1), broker_epoch(1), now_ms_));
  restart(2);
  heartbeat(2);
  EXPECT_EQ(leader(), -1);
}

TEST_F(ControllerRecovery, ACleanlyStoppedReplicaThatFindsItsLogIncompleteIsNotElected) {
  begin();
  stop_cleanly(3);
  stop_cleanly(2);
  stop_cleanly(1);
  ASSERT_THAT(state().eligible_leader_replicas, UnorderedElementsAre(broker_id(1), broker_id(2)));
  restart(1, true);
  report(1, {.end = 0, .condition = log_condition::incomplete});
  EXPECT_EQ(leader(), -1);
  restart(2, true);
  report(2, {});
  EXPECT_EQ(leader(), 2);
}

TEST_F(ControllerRecovery, AnUncleanElectionTakesTheBestLogThatIsUp) {
  begin();
  crash_and_return({{1, {.end = 10, .condition = log_condition::incomplete}},
                    {2, {.end = 40, .condition = log_condition::incomplete}}});
  ASSERT_EQ(leader(), -1);
  wire::protocol::elect_leaders_request r;
  r.election_type = 1;
  r.topic_partitions.reset();
  append(controller_->elect_leaders(r, now_ms_, arena_));
  EXPECT_EQ(leader(), 2);
  EXPECT_TRUE(state().recovering);
}

TEST_F(ControllerRecovery, BrokersThatSendNoReportsElectTheLastLeaderAsInKafka) {
  begin();
  lose_everything();
  for (const std::int32_t id : {3, 2, 1}) {
    EXPECT_NE(leader(), 3);
    restart(id);
    heartbeat(id);
  }
  EXPECT_EQ(leader(), 1);
  EXPECT_TRUE(state().recovering);
}

TEST_F(ControllerRecovery, ALiveBrokerLeadsAgainAsSoonAsANewControllerHearsFromIt) {
  begin();
  lose_everything();
  restart(3);
  heartbeat(1);
  EXPECT_EQ(leader(), 1);
  EXPECT_FALSE(state().recovering);
}

TEST_F(ControllerRecovery, ANewControllerHearsTheLiveBrokersBeforeItFencesADeadOne) {
  begin();
  lose_everything();
  EXPECT_TRUE(append(controller_->broker_died(broker_id(3), broker_epoch(3), now_ms_)).response);
  EXPECT_EQ(controller_->next_poll_ms(), 500);
  heartbeat(1);
  heartbeat(2);
  EXPECT_THAT(state().isr, ElementsAre(broker_id(1), broker_id(2)));
  EXPECT_EQ(state().leader_epoch, leader_epoch(0)) << "its leader was never disturbed";
}

TEST_F(ControllerRecovery, ACorruptReplicaLeavesInANewEpochIfAnotherCanFillIt) {
  begin();
  const log_state corrupt{.condition = log_condition::corrupt};
  report(1, corrupt);
  EXPECT_EQ(leader(), 2);
  report(3, corrupt);
  EXPECT_THAT(state().isr, ElementsAre(broker_id(2)));
  EXPECT_THAT(state().eligible_leader_replicas, IsEmpty());
  EXPECT_EQ(state().leader_epoch, leader_epoch(2));
  report(2, corrupt);
  EXPECT_EQ(leader(), 2) << "it has the only copy";
  EXPECT_TRUE(last_.empty());
}

TEST(ReplicaReports, SurviveEncodingAndAreRefusedWhenMalformed) {
  const std::vector<replica_report> reports{{.partition = {topic_id(small_uuid(3)), partition_id(7)},
                                             .current_epoch = leader_epoch(5),
                                             .last_epoch = no_leader_epoch,
                                             .log_end = offset(1LL << 40),
                                             .condition = log_condition::torn}};
  auto bytes = encode_replica_reports(reports);
  EXPECT_EQ(decode_replica_reports(bytes), reports);
  EXPECT_FALSE(decode_replica_reports(bytes_view(bytes).first(bytes.size() - 1)));
  EXPECT_FALSE(decode_replica_reports({}));
  bytes.back() = std::byte{9};
  EXPECT_FALSE(decode_replica_reports(bytes));
}

}  // namespace
}  // namespace moldau::metadata
