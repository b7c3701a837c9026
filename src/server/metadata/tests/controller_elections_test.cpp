#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"

namespace moldau::metadata {
namespace {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

constexpr int partition_change_type = 5;

/// Three brokers and topic "t", whose partition 0 has replicas 1, 2 and 3 and is led by 1.
class ControllerElections : public cluster {
 protected:
  ControllerElections() { begin({}); }

  void begin(const config::settings& overrides) {
    start(overrides);
    for (std::int32_t id = 1; id <= 3; ++id) add_broker(id);
    auto t = asked_topic("t", -1, -1);
    t.assignments.push_back(
        {.partition_index = partition_id(0), .broker_ids = {broker_id(1), broker_id(2), broker_id(3)}});
    ASSERT_EQ(create({t}).topics.front().error_code, errc::none);
  }

  [[nodiscard]] std::int64_t epoch_of(std::int32_t id) {
    return controller_->latest().find_broker(broker_id(id))->epoch;
  }

  /// What the leader, broker 1, asks for while it knows the newest state.
  wire::protocol::alter_partition_request asked(const std::vector<std::int32_t>& isr) {
    const partition& p = partition_of("t");
    wire::protocol::alter_partition_request r;
    r.broker_id = broker_id(1);
    r.broker_epoch = epoch_of(1);
    auto& topic = r.topics.emplace_back();
    topic.topic_id = controller_->latest().find_topic("t")->id;
    auto& to = topic.partitions.emplace_back();
    to.partition_index = partition_id(0);
    to.leader_epoch = p.leader_epoch;
    to.partition_epoch = p.partition_epoch;
    for (const std::int32_t id : isr) {
      const auto* broker = controller_->latest().find_broker(broker_id(id));
      to.new_isr_with_epochs.push_back(
          {.broker_id = broker_id(id), .broker_epoch = broker == nullptr ? -1 : broker->epoch});
    }
    return r;
  }
  errc alter(const wire::protocol::alter_partition_request& r) {
    const auto done = append(controller_->alter_partition(r, now_ms_)).response;
    return done.error_code != errc::none ? done.error_code : done.topics.at(0).partitions.at(0).error_code;
  }

  errc elect(std::int8_t type, std::string_view topic = "t", std::int32_t partition = 0) {
    wire::protocol::elect_leaders_request r;
    r.election_type = type;
    r.topic_partitions.emplace().push_back({.topic = topic, .partitions = {partition_id(partition)}});
    const auto done = append(controller_->elect_leaders(r, now_ms_, arena_)).response;
    return done.replica_election_results.at(0).partition_result.at(0).error_code;
  }

  void kill(std::int32_t id) {
    controller_->broker_disconnected(broker_id(id));
    append(controller_->broker_died(broker_id(id), epoch_of(id), now_ms_));
  }
  /// A killed broker's next process.
  void revive(std::int32_t id, std::uint8_t incarnation) {
    ASSERT_EQ(append(controller_->register_broker(registration(id, incarnation), now_ms_)).response.error_code,
              errc::none);
    ASSERT_FALSE(heartbeat(id).is_fenced);
  }
};

TEST_F(ControllerElections, ALeaderShrinksAndGrowsItsInSyncReplicas) {
  const auto done = append(controller_->alter_partition(asked({1, 3}), now_ms_)).response;
  const auto& told = done.topics.at(0).partitions.at(0);
  EXPECT_EQ(told.error_code, errc::none);
  EXPECT_THAT(told.isr, ElementsAre(broker_id(1), broker_id(3)));
  EXPECT_EQ(told.leader_id, broker_id(1));
  EXPECT_EQ(told.leader_epoch, leader_epoch(0));
  EXPECT_EQ(told.partition_epoch, 1);
  EXPECT_THAT(partition_of("t").isr, ElementsAre(broker_id(1), broker_id(3)));
  EXPECT_EQ(alter(asked({1, 3, 2})), errc::none);
  EXPECT_THAT(partition_of("t").isr, ElementsAre(broker_id(1), broker_id(3), broker_id(2)));
  EXPECT_EQ(alter(asked({1, 3, 2})), errc::none);
  EXPECT_TRUE(last_.empty()) << "nothing has changed";
}

TEST_F(ControllerElections, AChangeOfReplicasThatDoesNotFitGetsKafkasError) {
  auto r = asked({1, 2});
  r.broker_epoch += 1;
  EXPECT_EQ(alter(r), errc::stale_broker_epoch);
  r = asked({1, 2});
  r.topics[0].topic_id = topic_id(small_uuid(9));
  EXPECT_EQ(alter(r), errc::unknown_topic_id);
  r = asked({1, 2});
  r.topics[0].partitions[0].partition_index = partition_id(7);
  EXPECT_EQ(alter(r), errc::unknown_topic_or_partition);
  r = asked({1, 2});
  ++r.topics[0].partitions[0].leader_epoch;
  EXPECT_EQ(alter(r), errc::not_controller);
  r = asked({1, 2});
  ++r.topics[0].partitions[0].partition_epoch;
  EXPECT_EQ(alter(r), errc::not_controller);
  r = asked({1, 2});
  r.broker_id = broker_id(2);
  r.broker_epoch = epoch_of(2);
  EXPECT_EQ(alter(r), errc::invalid_request);
  EXPECT_EQ(alter(asked({})), errc::invalid_request);
  EXPECT_EQ(alter(asked({2, 3})), errc::invalid_request);
  EXPECT_EQ(alter(asked({1, 1})), errc::invalid_request);
  EXPECT_EQ(alter(asked({1, 9})), errc::invalid_request);
  r = asked({1});
  r.topics[0].partitions[0].leader_recovery_state = 1;
  EXPECT_EQ(alter(r), errc::invalid_request) << "it had recovered";
  r = asked({1, 2});
  r.topics[0].partitions[0].new_isr_with_epochs[1].broker_epoch -= 1;
  EXPECT_EQ(alter(r), errc::ineligible_replica);

  const auto before = asked({1, 3});
  ASSERT_EQ(alter(asked({1, 2})), errc::none);
  EXPECT_EQ(alter(before), errc::invalid_update_version);
  kill(2);
  EXPECT_EQ(alter(asked({1, 2})), errc::ineligible_replica);
  const auto old_epoch = asked({1});
  kill(1);
  revive(1, 2);
  r = old_epoch;
  r.broker_epoch = epoch_of(1);
  EXPECT_EQ(alter(r), errc::fenced_leader_epoch);
}

TEST_F(ControllerElections, AnOlderBrokerNamesItsReplicasWithoutEpochs) {
  auto r = asked({1, 2});
  r.topics[0].partitions[0].new_isr_with_epochs.clear();
  r.topics[0].partitions[0].new_isr = {broker_id(1), broker_id(2)};
  EXPECT_EQ(alter(r), errc::none);
  EXPECT_THAT(partition_of("t").isr, ElementsAre(broker_id(1), broker_id(2)));
}

TEST_F(ControllerElections, ThePreferredReplicaLeadsAgainWhenAskedFor) {
  EXPECT_EQ(elect(0), errc::election_not_needed);
  kill(1);
  ASSERT_EQ(partition_of("t").leader, broker_id(2));
  EXPECT_EQ(elect(0), errc::preferred_leader_not_available);
  revive(1, 2);
  EXPECT_EQ(elect(0), errc::preferred_leader_not_available) << "it isn't in sync yet";
  auto r = asked({2, 3, 1});
  r.broker_id = broker_id(2);
  r.broker_epoch = epoch_of(2);
  ASSERT_EQ(alter(r), errc::none);
  EXPECT_EQ(elect(0), errc::none);
  EXPECT_THAT(last_, ElementsAre(partition_change_type));
  EXPECT_EQ(partition_of("t").leader, broker_id(1));
  EXPECT_THAT(partition_of("t").isr, UnorderedElementsAre(broker_id(1), broker_id(2), broker_id(3)));
  EXPECT_EQ(elect(0, "u"), errc::unknown_topic_or_partition);
  EXPECT_EQ(elect(0, "t", 4), errc::unknown_topic_or_partition);
}

TEST_F(ControllerElections, PreferredReplicasReturnByThemselvesAfterTheInterval) {
  kill(1);
  revive(1, 2);
  auto r = asked({2, 3, 1});
  r.broker_id = broker_id(2);
  r.broker_epoch = epoch_of(2);
  ASSERT_EQ(alter(r), errc::none);
  now_ms_ = 299'999;
  for (std::int32_t id = 1; id <= 3; ++id) heartbeat(id);
  append(controller_->poll(now_ms_));
  EXPECT_EQ(partition_of("t").leader, broker_id(2));
  EXPECT_EQ(controller_->next_poll_ms(), 300'000);
  append(controller_->poll(300'000));
  EXPECT_EQ(partition_of("t").leader, broker_id(1));

  begin({{"auto.leader.rebalance.enable", "false"}});
  EXPECT_GT(controller_->next_poll_ms(), 0);
  kill(1);
  now_ms_ = 400'000;
  for (std::int32_t id = 2; id <= 3; ++id) heartbeat(id);
  append(controller_->poll(now_ms_));
  EXPECT_EQ(partition_of("t").leader, broker_id(2));
}

TEST_F(ControllerElections, OnlyAnUncleanElectionTakesAReplicaThatMayLackRecords) {
  ASSERT_EQ(alter(asked({1})), errc::none);
  kill(1);
  EXPECT_EQ(partition_of("t").leader, no_broker);
  EXPECT_EQ(elect(1), errc::none);
  EXPECT_EQ(partition_of("t").leader, broker_id(2));
  EXPECT_THAT(partition_of("t").isr, ElementsAre(broker_id(2)));
  EXPECT_TRUE(partition_of("t").recovering);
  EXPECT_EQ(elect(1), errc::election_not_needed);

  // The new leader says that it has recovered; before that, nobody else may be in sync.
  auto r = asked({2, 3});
  r.broker_id = broker_id(2);
  r.broker_epoch = epoch_of(2);
  r.topics[0].partitions[0].leader_recovery_state = 1;
  EXPECT_EQ(alter(r), errc::invalid_request);
  r.topics[0].partitions[0].leader_recovery_state = 0;
  EXPECT_EQ(alter(r), errc::none);
  EXPECT_FALSE(partition_of("t").recovering);
}

TEST_F(ControllerElections, APartitionWithoutLeaderIsElectedUncleanlyWhereItsTopicAllowsThat) {
  begin({{"unclean.leader.election.enable", "true"}});
  ASSERT_EQ(alter(asked({1})), errc::none);
  kill(1);
  EXPECT_EQ(partition_of("t").leader, broker_id(2));
  EXPECT_TRUE(partition_of("t").recovering);
}

}  // namespace
}  // namespace moldau::metadata
