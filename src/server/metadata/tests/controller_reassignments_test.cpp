#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <random>
#include <set>

#include "cluster.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::metadata {
namespace {

/// Five brokers and topic "t" with one partition.
class ControllerReassignments : public cluster {
 protected:
  using numbers = std::vector<std::int32_t>;

  static std::vector<broker_id> ids(const numbers& all) {
    std::vector<broker_id> out;
    for (const std::int32_t one : all) out.emplace_back(one);
    return out;
  }

  void begin(const numbers& replicas = {1, 2, 3}, std::string_view min_in_sync = "2") {
    for (std::int32_t id = 1; id <= 5; ++id) add_broker(id);
    auto t = asked_topic("t", -1, -1);
    t.assignments.push_back({.partition_index = partition_id(0), .broker_ids = ids(replicas)});
    t.configs.push_back({.name = "min.insync.replicas", .value = min_in_sync});
    ASSERT_EQ(create({t}).topics.front().error_code, errc::none);
  }
  const partition& state() { return partition_of("t"); }
  std::int64_t epoch_of(broker_id id) { return controller_->latest().find_broker(id)->epoch; }

  errc reassign(const std::optional<numbers>& target, bool may_change_factor = true) {
    wire::protocol::alter_partition_reassignments_request r;
    r.allow_replication_factor_change = may_change_factor;
    r.topics.push_back({.name = "t", .partitions = {{.partition_index = partition_id(0)}}});
    if (target) r.topics[0].partitions[0].replicas = ids(*target);
    const auto done = append(controller_->alter_reassignments(r, now_ms_, arena_));
    return done.response.responses.at(0).partitions.at(0).error_code;
  }
  errc cancel() { return reassign(std::nullopt); }
  errc propose(const numbers& in_sync) {
    wire::protocol::alter_partition_request r;
    r.broker_id = state().leader;
    r.broker_epoch = epoch_of(state().leader);
    r.topics.emplace_back().topic_id = controller_->latest().find_topic("t")->id;
    auto& p = r.topics[0].partitions.emplace_back();
    p.leader_epoch = state().leader_epoch;
    p.partition_epoch = state().partition_epoch;
    p.new_isr = ids(in_sync);
    return append(controller_->alter_partition(r, now_ms_)).response.topics.at(0).partitions.at(0).error_code;
  }
  void set_config(std::string_view name, std::string_view value) {
    wire::protocol::incremental_alter_configs_request r;
    r.resources.push_back({.resource_type = 2, .resource_name = "t", .configs = {{.name = name, .value = value}}});
    ASSERT_EQ(append(controller_->incremental_alter_configs(r, now_ms_, arena_)).response.responses[0].error_code,
              errc::none);
  }
  void kill(std::int32_t id) {
    controller_->broker_disconnected(broker_id(id));
    now_ms_ += 600;
    append(controller_->broker_died(broker_id(id), epoch_of(broker_id(id)), now_ms_));
  }
  void restart(std::int32_t id) {
    ASSERT_EQ(append(controller_->register_broker(registration(id, ++incarnation_), now_ms_)).response.error_code,
              errc::none);
  }
  void report(std::int32_t id, std::int64_t end, log_condition condition) {
    const replica_report one{.partition = {controller_->latest().find_topic("t")->id, partition_id(0)},
                             .current_epoch = state().leader_epoch,
                             .last_epoch = leader_epoch(0),
                             .log_end = offset(end),
                             .condition = condition};
    const auto encoded = encode_replica_reports({&one, 1});
    wire::protocol::broker_heartbeat_request r;
    r.broker_id = broker_id(id);
    r.broker_epoch = epoch_of(broker_id(id));
    r.current_metadata_offset = offset(1'000'000);
    r.unknown_tags.push_back({.tag = replica_reports_tag, .data = encoded});
    append(controller_->heartbeat(r, now_ms_, arena_));
  }
  std::size_t listed_topics() {
    return controller_->list_reassignments(wire::protocol::list_partition_reassignments_request{}, now_ms_, arena_)
        .response.topics.size();
  }

  std::uint8_t incarnation_ = 1;
};

TEST_F(ControllerReassignments, AddFirstAndRemoveWhenAllNewReplicasAreInSync) {
  begin();
  ASSERT_EQ(reassign(numbers{5, 4, 3}), errc::none);
  EXPECT_EQ(state().replicas, ids({5, 4, 3, 1, 2}));
  EXPECT_EQ(state().adding_replicas, ids({4, 5}));
  EXPECT_EQ(state().removing_replicas, ids({1, 2}));
  EXPECT_EQ(state().leader_epoch, leader_epoch(0));
  EXPECT_EQ(listed_topics(), 1U);
  EXPECT_EQ(propose({1, 2, 3, 4}), errc::none);
  EXPECT_TRUE(is_reassigning(state()));
  EXPECT_EQ(propose({1, 2, 3, 4, 5}), errc::new_leader_elected);
  EXPECT_EQ(state().replicas, ids({5, 4, 3}));
  EXPECT_EQ(state().isr, ids({3, 4, 5}));
  EXPECT_EQ(state().leader, broker_id(5));
  EXPECT_EQ(state().directories, (std::vector{small_uuid(105), small_uuid(104), small_uuid(103)}));
  EXPECT_EQ(listed_topics(), 0U);
}

TEST_F(ControllerReassignments, BeginANewLeaderEpochWhenAFollowerIsRemoved) {
  begin();
  ASSERT_EQ(reassign(numbers{1, 2}), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2}));
  EXPECT_EQ(state().leader, broker_id(1));
  EXPECT_EQ(state().leader_epoch, leader_epoch(1));
}

TEST_F(ControllerReassignments, ReorderReplicasWithTheirDirectoriesAndKeepTheLeader) {
  begin();
  ASSERT_EQ(reassign(numbers{3, 1, 2}), errc::none);
  EXPECT_EQ(state().directories, (std::vector{small_uuid(103), small_uuid(101), small_uuid(102)}));
  EXPECT_EQ(state().leader_epoch, leader_epoch(0));
  ASSERT_EQ(reassign(numbers{3, 1, 2}), errc::none);
  EXPECT_TRUE(last_.empty());
}

TEST_F(ControllerReassignments, RefuseImpossibleTargets) {
  begin();
  EXPECT_EQ(reassign(numbers{}), errc::invalid_replica_assignment);
  EXPECT_EQ(reassign(numbers{1, 1, 2}), errc::invalid_replica_assignment);
  EXPECT_EQ(reassign(numbers{1, 2, 9}), errc::invalid_replica_assignment);
  EXPECT_EQ(reassign(numbers{1, 2}, false), errc::invalid_replication_factor);
  EXPECT_EQ(cancel(), errc::no_reassignment_in_progress);
  EXPECT_EQ(state().partition_epoch, 0);
}

TEST_F(ControllerReassignments, RefuseTheSecondMentionOfAPartition) {
  begin();
  wire::protocol::alter_partition_reassignments_request r;
  r.topics.push_back({.name = "t",
                      .partitions = {{.partition_index = partition_id(0), .replicas = ids({1, 2})},
                                     {.partition_index = partition_id(0), .replicas = ids({3})},
                                     {.partition_index = partition_id(1), .replicas = ids({3})}}});
  const auto got = append(controller_->alter_reassignments(r, now_ms_, arena_)).response.responses.at(0).partitions;
  EXPECT_EQ(got.at(1).error_code, errc::invalid_request);
  EXPECT_EQ(got.at(2).error_code, errc::unknown_topic_or_partition);
  EXPECT_EQ(state().replicas, ids({1, 2}));
}

TEST_F(ControllerReassignments, WaitForTheWholeTargetWhenReplicasBecomeFewer) {
  begin({1, 2, 3}, "1");
  ASSERT_EQ(propose({1, 3}), errc::none);
  ASSERT_EQ(reassign(numbers{1, 2}), errc::none);
  EXPECT_TRUE(is_reassigning(state()));
  ASSERT_EQ(propose({1, 3, 2}), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2}));
}

TEST_F(ControllerReassignments, DoNotEndBelowMinInSyncReplicasUntilThatIsLowered) {
  begin({1, 2, 3}, "3");
  ASSERT_EQ(reassign(numbers{1, 2, 4}), errc::none);
  ASSERT_EQ(propose({1, 3, 4}), errc::none);
  EXPECT_EQ(state().isr, ids({1, 3, 4}));
  EXPECT_EQ(cancel(), errc::invalid_replica_assignment);
  set_config("min.insync.replicas", "2");
  now_ms_ = std::max(now_ms_, controller_->next_poll_ms());
  ASSERT_LE(now_ms_, 1000);
  append(controller_->poll(now_ms_));
  EXPECT_EQ(state().replicas, ids({1, 2, 4}));
}

TEST_F(ControllerReassignments, ReplaceOneOfTwoDeadReplicasBelowTheMinimum) {
  begin({1, 2, 3}, "3");
  kill(2);
  kill(3);
  ASSERT_EQ(state().eligible_leader_replicas, ids({2, 3}));
  ASSERT_EQ(reassign(numbers{1, 2, 4}), errc::none);
  ASSERT_EQ(propose({1, 4}), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2, 4}));
  EXPECT_EQ(state().eligible_leader_replicas, ids({2}));
}

TEST_F(ControllerReassignments, KeepAnEligibleReplicaThatHoldsTheOnlyOtherCopy) {
  begin();
  ASSERT_EQ(propose({1}), errc::none);
  ASSERT_EQ(reassign(numbers{4, 2, 3}), errc::none);
  kill(2);
  kill(3);
  ASSERT_EQ(propose({1, 4}), errc::none);
  kill(1);
  now_ms_ += 1000;
  append(controller_->poll(now_ms_));
  EXPECT_EQ(state().leader, broker_id(4));
  EXPECT_EQ(state().eligible_leader_replicas, ids({1}));
  EXPECT_TRUE(is_reassigning(state()));
}

TEST_F(ControllerReassignments, KeepASingleReplicaCommittingWhileItGetsMore) {
  begin({1});
  ASSERT_EQ(reassign(numbers{1, 2, 3}), errc::none);
  ASSERT_EQ(propose({1, 2}), errc::none);
  ASSERT_EQ(propose({1}), errc::none);
  // The leader commits alone, so 2 falls behind.
  EXPECT_TRUE(state().eligible_leader_replicas.empty());
  ASSERT_EQ(propose({1, 2, 3}), errc::none);
  ASSERT_EQ(propose({1}), errc::none);
  EXPECT_EQ(state().eligible_leader_replicas, ids({2, 3}));
}

TEST_F(ControllerReassignments, CancellingRemovesTheNewReplicas) {
  begin();
  ASSERT_EQ(reassign(numbers{1, 4, 5}), errc::none);
  ASSERT_EQ(propose({1, 2, 3, 4}), errc::none);
  ASSERT_EQ(cancel(), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2, 3}));
  EXPECT_EQ(state().isr, ids({1, 2, 3}));
  EXPECT_FALSE(is_reassigning(state()));
  EXPECT_EQ(state().leader_epoch, leader_epoch(1));
}

TEST_F(ControllerReassignments, CancellingNeedsAnUncleanElectionIfOnlyNewReplicasAreInSync) {
  begin({1, 2}, "1");
  ASSERT_EQ(reassign(numbers{4, 5}), errc::none);
  ASSERT_EQ(propose({1, 4}), errc::none);
  kill(1);
  ASSERT_EQ(state().leader, broker_id(4));
  EXPECT_EQ(cancel(), errc::invalid_replica_assignment);
  set_config("unclean.leader.election.enable", "true");
  ASSERT_EQ(cancel(), errc::none);
  EXPECT_EQ(state().leader, broker_id(2));
  EXPECT_TRUE(state().recovering);
}

TEST_F(ControllerReassignments, ANewTargetDropsUnfinishedCopiesAndStillWaitsForItsOwn) {
  begin();
  ASSERT_EQ(reassign(numbers{1, 4, 5}), errc::none);
  ASSERT_EQ(reassign(numbers{1, 2, 5}, false), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2, 5, 3}));
  EXPECT_EQ(state().adding_replicas, ids({5}));
  ASSERT_EQ(reassign(numbers{1, 2, 3}), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2, 3}));
  EXPECT_FALSE(is_reassigning(state()));
}

TEST_F(ControllerReassignments, AnUnfinishedCopyDoesNotLeadAfterItsSourceHasCrashed) {
  begin({1});
  ASSERT_EQ(reassign(numbers{2}), errc::none);
  kill(1);
  report(2, 40, log_condition::incomplete);
  EXPECT_EQ(state().leader, no_broker);
  restart(1);
  report(1, 100, log_condition::intact);
  EXPECT_EQ(state().leader, broker_id(1));
  EXPECT_FALSE(state().recovering);
  EXPECT_TRUE(is_reassigning(state()));
}

TEST_F(ControllerReassignments, AnUncleanElectionPrefersAnOldReplicaToAnEmptyOne) {
  begin({1, 2}, "1");
  set_config("unclean.leader.election.enable", "true");
  ASSERT_EQ(propose({1}), errc::none);
  ASSERT_EQ(reassign(numbers{4, 2}), errc::none);
  kill(1);
  EXPECT_EQ(state().leader, broker_id(2));
}

TEST_F(ControllerReassignments, MoveAwayFromAnUnregisteredBroker) {
  begin();
  append(controller_->unregister_broker({.broker_id = broker_id(3)}, now_ms_, arena_));
  ASSERT_EQ(reassign(numbers{1, 2, 4}), errc::none);
  ASSERT_EQ(propose({1, 2, 4}), errc::none);
  EXPECT_EQ(state().replicas, ids({1, 2, 4}));
}

TEST_F(ControllerReassignments, NewPartitionsGetTheFactorOfTheTarget) {
  begin();
  ASSERT_EQ(reassign(numbers{1, 4, 5}), errc::none);
  wire::protocol::create_partitions_request r;
  r.topics.push_back({.name = "t", .count = 2});
  r.topics[0].assignments.reset();
  append(controller_->create_partitions(r, now_ms_, arena_));
  EXPECT_EQ(partition_of("t", 1).replicas.size(), 3U);
}

TEST_F(ControllerReassignments, EndWithTheirTopic) {
  begin();
  ASSERT_EQ(reassign(numbers{1, 4, 5}), errc::none);
  wire::protocol::delete_topics_request r;
  r.topic_names.emplace_back("t");
  append(controller_->delete_topics(r, now_ms_, arena_));
  EXPECT_EQ(listed_topics(), 0U);
}

// The model: a replica has all records when it joins the ISR, and lacks some after a commit without it.
TEST_F(ControllerReassignments, RandomHistoriesElectOnlyCompleteReplicasAndKeepTheMinimum) {
  for (std::uint32_t seed = 0; seed < 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const auto some_brokers = [&] {
      numbers out{1, 2, 3, 4, 5};
      std::ranges::shuffle(out, random);
      out.resize(1 + random() % 4);
      return out;
    };
    const auto min_in_sync = static_cast<std::int32_t>(1 + random() % 3);
    start({});
    begin(some_brokers(), std::to_string(min_in_sync));
    std::set<broker_id> complete(state().isr.begin(), state().isr.end());
    const auto commits = [&] { return state().isr.size() >= in_sync_needed(min_in_sync, state()); };
    for (int step = 0; step < 100 && !HasFailure(); ++step) {
      const broker_id chosen(some_brokers().front());
      const bool is_up = controller_->latest().find_broker(chosen)->active();
      const bool committed_before = commits();
      bool may_lose_quorum = false;
      numbers in_sync;
      for (const broker_id id : without_replicas(state().isr, {chosen})) in_sync.push_back(id.value());
      const auto action = random() % 10;
      if (action < 2) {
        const bool was_reassigning = is_reassigning(state());
        EXPECT_TRUE(reassign(some_brokers()) == errc::none || was_reassigning);
      } else if (action == 2) {
        cancel();
      } else if (!is_up) {
        auto again = registration(chosen.value(), ++incarnation_);
        again.previous_broker_epoch = epoch_of(chosen);
        append(controller_->register_broker(again, now_ms_));
        heartbeat(chosen.value());
      } else if (action == 3) {
        may_lose_quorum = true;
        kill(chosen.value());
      } else if (state().leader != no_broker && state().leader != chosen && has_replica(state().replicas, chosen)) {
        may_lose_quorum = action == 4;
        if (!may_lose_quorum) in_sync.push_back(chosen.value());
        if (!may_lose_quorum) complete.insert(chosen);
        propose(in_sync);
      }
      EXPECT_TRUE(!committed_before || may_lose_quorum || commits());
      EXPECT_FALSE(state().recovering && state().replicas.size() > 1);
      for (const auto* list : {&state().isr, &state().eligible_leader_replicas}) {
        for (const broker_id id : *list) EXPECT_TRUE(has_replica(state().replicas, id) && complete.contains(id));
      }
      EXPECT_FALSE(state().isr.empty() && state().eligible_leader_replicas.empty());
      EXPECT_EQ(listed_topics(), is_reassigning(state()) ? 1U : 0U);
      if (commits()) complete = {state().isr.begin(), state().isr.end()};
    }
  }
}

}  // namespace
}  // namespace moldau::metadata
