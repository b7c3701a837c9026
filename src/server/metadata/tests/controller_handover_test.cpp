#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "cluster.hpp"
#include "core/bytes/endian.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/metadata/disk_report.hpp"
#include "server/metadata/handover.hpp"

namespace moldau::metadata {
namespace {

/// Four brokers, and topic "t" on the first three. It needs two of them in sync.
class ControllerHandover : public cluster {
 protected:
  using numbers = std::vector<std::int32_t>;

  ControllerHandover() {
    brokers_hand_over_ = true;
    for (std::int32_t id = 1; id <= 4; ++id) add_broker(id);
    auto t = asked_topic("t", -1, -1);
    t.assignments.push_back({.partition_index = partition_id(0), .broker_ids = ids({1, 2, 3})});
    t.configs.push_back({.name = "min.insync.replicas", .value = "2"});
    EXPECT_EQ(create({t}).topics.front().error_code, errc::none);
  }

  static std::vector<broker_id> ids(const numbers& all) {
    std::vector<broker_id> out;
    for (const std::int32_t one : all) out.emplace_back(one);
    return out;
  }
  const partition& state() { return partition_of("t"); }

  void reassign(const std::optional<numbers>& target) {
    wire::protocol::alter_partition_reassignments_request r;
    r.topics.push_back({.name = "t", .partitions = {{.partition_index = partition_id(0)}}});
    if (target) r.topics[0].partitions[0].replicas = ids(*target);
    const auto done = append(controller_->alter_reassignments(r, now_ms_, arena_));
    ASSERT_EQ(done.response.responses.at(0).partitions.at(0).error_code, errc::none);
  }
  void elect() { append(controller_->elect_leaders({.topic_partitions = std::nullopt}, now_ms_, arena_)); }
  void propose(const numbers& in_sync, std::optional<std::int32_t> successor = std::nullopt) {
    wire::protocol::alter_partition_request r;
    r.broker_id = state().leader;
    r.broker_epoch = controller_->latest().find_broker(state().leader)->epoch;
    r.topics.emplace_back().topic_id = controller_->latest().find_topic("t")->id;
    auto& p = r.topics[0].partitions.emplace_back();
    p.leader_epoch = state().leader_epoch;
    p.partition_epoch = state().partition_epoch;
    p.new_isr = ids(in_sync);
    std::array<std::byte, sizeof(std::int32_t)> named{};
    bytes::store_be(named.data(), successor.value_or(0));
    if (successor) p.unknown_tags.push_back({.tag = successor_tag, .data = named});
    if (announces_early_records_) p.unknown_tags.push_back({.tag = early_records_tag, .data = {}});
    append(controller_->alter_partition(r, now_ms_));
  }
  wire::protocol::broker_heartbeat_response report(std::int32_t id, disk_pace pace, bool wants_shutdown = false) {
    const broker_registration& broker = *controller_->latest().find_broker(broker_id(id));
    const auto disks = encode_disk_reports(std::array{disk_report{broker.directories.front(), pace}});
    wire::protocol::broker_heartbeat_request r;
    r.broker_id = broker.id;
    r.broker_epoch = broker.epoch;
    // It has applied nothing since its registration.
    r.current_metadata_offset = offset(broker.epoch);
    r.want_shut_down = wants_shutdown;
    r.unknown_tags.push_back({.tag = disk_reports_tag, .data = disks});
    return append(controller_->heartbeat(r, now_ms_, arena_)).response;
  }

  bool announces_early_records_ = false;
};

/// Broker 1 has led with acks=1 while brokers 3 and 2 stopped, and has then stopped too.
class StoppedReplicas : public ControllerHandover {
 protected:
  StoppedReplicas() {
    announces_early_records_ = true;
    propose({1, 2, 3});
    for (const std::int32_t id : {3, 2, 1, 1}) heartbeat(id, true);
  }
  void restart(std::int32_t id, bool is_clean, std::uint8_t incarnation = 2) {
    controller_->broker_disconnected(broker_id(id));
    auto r = registration(id, incarnation);
    if (is_clean) r.previous_broker_epoch = controller_->latest().find_broker(broker_id(id))->epoch;
    ASSERT_EQ(append(controller_->register_broker(r, now_ms_)).response.error_code, errc::none);
    heartbeat(id);
    heartbeat(id);
  }
};

TEST_F(StoppedReplicas, WaitForTheLastLeader) {
  restart(2, true);
  EXPECT_EQ(state().leader, no_broker);
  restart(2, false, 3);
  EXPECT_EQ(state().leader, no_broker);
  restart(1, true);
  EXPECT_EQ(state().leader, broker_id(1));
}

TEST_F(StoppedReplicas, DoNotWaitForALeaderThatHasCrashed) {
  restart(2, true);
  restart(1, false);
  EXPECT_EQ(state().leader, broker_id(2));
}

TEST_F(StoppedReplicas, StopWaitingAtAnUncleanElection) {
  restart(2, true);
  append(controller_->elect_leaders({.election_type = 1, .topic_partitions = std::nullopt}, now_ms_, arena_));
  EXPECT_EQ(state().leader, broker_id(2));
}

TEST_F(ControllerHandover, AnElectionWaitsForTheLeaderToNameItsSuccessor) {
  reassign(numbers{2, 1, 3});
  elect();
  propose({1, 2});
  EXPECT_TRUE(state().is_handing_over);
  EXPECT_EQ(state().leader, broker_id(1));
  propose({1, 2}, 2);
  EXPECT_FALSE(state().is_handing_over);
  EXPECT_EQ(state().leader, broker_id(2));
}

TEST_F(ControllerHandover, ARefusalEndsTheElectionAndThePartitionEpoch) {
  reassign(numbers{2, 1, 3});
  elect();
  const std::int32_t epoch = state().partition_epoch;
  propose({1, 2, 3}, -1);
  EXPECT_FALSE(state().is_handing_over);
  EXPECT_EQ(state().leader, broker_id(1));
  EXPECT_GT(state().partition_epoch, epoch);
}

TEST_F(ControllerHandover, AReassignmentKeepsItsLeaderUntilTheHandover) {
  reassign(numbers{4, 2, 3});
  EXPECT_FALSE(state().is_handing_over);
  propose({1, 2, 3, 4});
  EXPECT_TRUE(state().is_handing_over);
  EXPECT_EQ(state().replicas, ids({4, 2, 3, 1}));
  propose({1, 2, 3, 4}, 4);
  EXPECT_EQ(state().leader, broker_id(4));
  EXPECT_EQ(state().replicas, ids({4, 2, 3}));
  EXPECT_FALSE(state().is_handing_over);
}

TEST_F(ControllerHandover, ASuccessorThatIsLeavingTooHandsOverAgain) {
  reassign(numbers{3});
  propose({1, 2, 3}, 2);
  EXPECT_EQ(state().leader, broker_id(2));
  EXPECT_TRUE(state().is_handing_over);
  propose({1, 2, 3}, 3);
  EXPECT_EQ(state().replicas, ids({3}));
}

TEST_F(ControllerHandover, ALeaderThatDiesMeanwhileIsReplacedAtOnce) {
  reassign(numbers{2, 3});
  controller_->broker_disconnected(broker_id(1));
  append(controller_->broker_died(broker_id(1), controller_->latest().find_broker(broker_id(1))->epoch, now_ms_));
  EXPECT_EQ(state().leader, broker_id(2));
  EXPECT_EQ(state().replicas, ids({2, 3}));
  EXPECT_FALSE(state().is_handing_over);
}

TEST_F(ControllerHandover, ASuccessorCannotStopBeforeItKnowsOfItsLead) {
  propose({1, 2, 3}, 2);
  report(2, disk_pace::well, true);
  EXPECT_EQ(state().leader, broker_id(2));
  heartbeat(2, true);
  EXPECT_EQ(state().leader, broker_id(1));
}

TEST_F(ControllerHandover, ACrawlingDiskLeavesOnlyIfEnoughOthersAreWell) {
  report(2, disk_pace::overloaded);
  report(1, disk_pace::crawling);
  EXPECT_EQ(state().isr, ids({1, 2, 3}));
  report(2, disk_pace::well);
  EXPECT_THAT(report(1, disk_pace::crawling).unknown_tags, testing::IsEmpty()) << "the change isn't committed";
  EXPECT_EQ(state().isr, ids({2, 3}));
  EXPECT_EQ(state().leader, broker_id(2));
  controller_->note_committed(offset(1'000'000));
  const auto lost = decode_replica_reports(report(1, disk_pace::crawling).unknown_tags.at(0).data);
  EXPECT_THAT(lost,
              testing::Optional(testing::ElementsAre(testing::Field(&replica_report::current_epoch, leader_epoch(0)))));
  EXPECT_THAT(heartbeat(1).unknown_tags, testing::IsEmpty()) << "it has applied the change";
}

}  // namespace
}  // namespace moldau::metadata
