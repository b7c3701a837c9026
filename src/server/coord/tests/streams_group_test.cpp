#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/coord/tests/streams_driver.hpp"

namespace moldau::coord {
namespace {

using ::testing::HasSubstr;
using testing::streams_heartbeat_request;
using testing::streams_thread;
using testing::tasks_text;

class StreamsGroup : public ::testing::Test {
 public:
  using status = streams_status::kind;

  /// The detail of the only status, which must be of that kind.
  static std::string only(status kind, const streams_heartbeat_result& response) {
    if (response.statuses.size() != 1 || response.statuses.front().code != kind) return "other statuses";
    return response.statuses.front().detail;
  }
  /// "ERROR: message" for a join that `change` has spoilt.
  template <typename Change>
  std::string refusal(Change change) {
    streams_heartbeat_request request = a.request();
    change(request);
    const streams_heartbeat_result response = on.send(request);
    EXPECT_TRUE(on.log.empty());
    return fmt::format("{}: {}", static_cast<int>(response.error), response.error_message);
  }

  testing::streams_driver on;
  streams_thread a{"a", "p"};
  streams_thread b{"b", "q"};
};

TEST_F(StreamsGroup, MovesATaskOnlyAfterItsOwnerHasGivenItUp) {
  EXPECT_EQ(on.step(a).member_epoch, 2);
  EXPECT_EQ(tasks_text(a.running), "0_0 0_1 1_0 1_1");
  EXPECT_EQ(on.step(b).member_epoch, 3);
  EXPECT_EQ(on.step(a).member_epoch, 2);
  EXPECT_EQ(tasks_text(a.running), "0_0 1_0");
  on.step(b);
  EXPECT_EQ(tasks_text(b.running), "");
  EXPECT_EQ(on.state().name(), "Reconciling");
  EXPECT_EQ(on.step(a).member_epoch, 3);
  on.step(b);
  EXPECT_EQ(tasks_text(b.running), "0_1 1_1");
  EXPECT_EQ(on.state().name(), "Stable");
  const std::size_t written = on.log.size();
  on.converge({&a, &b});
  EXPECT_EQ(on.log.size(), written);
  EXPECT_FALSE(on.step(a).tasks);
}

TEST_F(StreamsGroup, RepeatsAnAssignmentWhoseResponseWasLost) {
  on.step(a);
  on.step(b);
  on.step(a);
  on.step(a);
  // The epoch stays, so only the member's report shows the loss.
  ASSERT_TRUE(on.send(b.request()).tasks);
  b.must_report = true;
  on.step(b);
  on.step(b);
  EXPECT_EQ(tasks_text(b.running), "0_1 1_1");
}

TEST_F(StreamsGroup, AcceptsThePreviousEpochAndFencesOthers) {
  on.converge({&a, &b});
  on.leave(b);
  ASSERT_EQ(on.send(a.request()).member_epoch, a.epoch + 1);
  a.must_report = true;
  EXPECT_EQ(on.step(a).error, errc::none);
  EXPECT_EQ(a.running.size(), 4U);
  for (const std::int32_t epoch : {a.epoch - 2, a.epoch + 1}) {
    streams_heartbeat_request request = a.request();
    request.member_epoch = epoch;
    EXPECT_EQ(on.send(request).error, errc::fenced_member_epoch);
  }
  EXPECT_EQ(on.step(b).error, errc::unknown_member_id);
}

TEST_F(StreamsGroup, WaitsForSourcesAndAsksForInternalTopics) {
  for (const char* name : {"t", "g-repartition", "g-changelog"}) on.delete_topic(name);
  EXPECT_EQ(only(status::missing_source_topics, on.step(a)), "Source topics t are missing.");
  on.set_topic("t", 3);
  const streams_heartbeat_result response = on.step(a);
  EXPECT_THAT(only(status::missing_internal_topics, response), HasSubstr("g-changelog, g-repartition"));
  const internal_topics wanted{{"g-changelog", {.partitions = 3, .configs = {{"cleanup.policy", "compact"}}}},
                               {"g-repartition", {.partitions = 3}}};
  EXPECT_EQ(response.topics_to_create, wanted);
  EXPECT_EQ(on.state().name(), "NotReady");
  EXPECT_EQ(on->list(group_filter(std::vector<std::string_view>{"NotReady"}, {})).size(), 1U);
  on.resize_topics(3);
  EXPECT_TRUE(on.step(a).statuses.empty());
  EXPECT_EQ(a.running.size(), 6U);
  // A changelog of another size would lose state.
  on.set_topic("g-repartition", 4);
  EXPECT_THAT(only(status::incorrectly_partitioned_topics, on.step(a)), HasSubstr("g-changelog has 3 partitions"));
  EXPECT_TRUE(a.running.empty());
}

TEST_F(StreamsGroup, SizesRepartitionTopicsForTheirJoins) {
  auto& join = a.topology.subtopologies.at(1);
  join.source_topics = {"u", "v"};
  join.copartition_groups.push_back({.source_topics = {0, 1}, .repartition_source_topics = {0}});
  on.set_topic("u", 5);
  on.set_topic("v", 4);
  EXPECT_THAT(only(status::incorrectly_partitioned_topics, on.step(a)), HasSubstr("joined"));
  on.set_topic("v", 5);
  EXPECT_EQ(only(status::incorrectly_partitioned_topics, on.step(a)),
            "Topics g-repartition and u are joined, but have 2 and 5 partitions.");
  on.delete_topic("g-repartition");
  on.delete_topic("g-changelog");
  const internal_topics wanted = on.step(a).topics_to_create;
  EXPECT_EQ(wanted.at("g-repartition").partitions, 5);
  EXPECT_EQ(wanted.at("g-changelog").partitions, 5);
}

TEST_F(StreamsGroup, RefusesBadRequestsWithTheirCauseAndStoresNothing) {
  const auto counting = [](auto& request) -> auto& { return request.topology->subtopologies.at(1); };
  const auto has = [](errc code, const char* text) {
    return ::testing::AllOf(::testing::StartsWith(fmt::format("{}:", static_cast<int>(code))), HasSubstr(text));
  };
  const errc bad_request = errc::invalid_request;
  const errc bad_topology = errc::streams_invalid_topology;
  EXPECT_THAT(refusal([](auto& r) { r.member_id = " "; }), has(bad_request, "MemberId"));
  EXPECT_THAT(refusal([](auto& r) { r.instance_id = " "; }), has(bad_request, "InstanceId"));
  EXPECT_THAT(refusal([](auto& r) { r.member_epoch = -2; }), has(bad_request, "InstanceId"));
  EXPECT_THAT(refusal([](auto& r) { r.topology.reset(); }), has(bad_request, "topology"));
  EXPECT_THAT(refusal([](auto& r) { r.standby_tasks.reset(); }), has(bad_request, "lists of tasks"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).source_topic_regex = {"t.*"}; }), has(bad_request, "pattern"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).subtopology_id = "0"; }), has(bad_topology, "twice"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).source_topics = {"a b"}; }), has(bad_topology, "a b"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).repartition_source_topics.clear(); }), has(bad_topology, "no topic"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).state_changelog_topics[0].partitions = 2; }),
              has(bad_topology, "g-changelog"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).copartition_groups.push_back({.source_topics = {0}}); }),
              has(bad_topology, "input 0"));
  EXPECT_THAT(refusal([](auto& r) { r.topology->subtopologies.at(0).repartition_sink_topics.clear(); }),
              has(bad_topology, "g-repartition has no size"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).repartition_source_topics[0].partitions = INT32_MAX; }),
              has(bad_topology, "tasks; the limit is 50000"));
  EXPECT_THAT(refusal([&](auto& r) { counting(r).source_topics.assign(50'000, "t"); }),
              has(bad_topology, "settings; the limit is 50000"));
  on.step(a);
  a.running.insert({task_role::active, "0", partition_id(2)});
  EXPECT_EQ(on.step(a).error_message, "The topology has no task 0_2.");
}

TEST_F(StreamsGroup, TakesANewTopologyOnlyWhenItIsEmpty) {
  on.step(a);
  ASSERT_EQ(on.commit_code({.member = "a", .generation = a.epoch, .offset = 7}), errc::none);
  b.topology.subtopologies.at(1).state_changelog_topics.clear();
  EXPECT_THAT(on.step(b).error_message, HasSubstr("topology differs"));
  b.topology.epoch = -1;
  EXPECT_THAT(only(status::stale_topology, on.step(b)), HasSubstr("epoch 0"));
  on.leave(a);
  on.leave(b);
  b.epoch = 0;
  EXPECT_TRUE(on.step(b).statuses.empty());
  EXPECT_TRUE(on.state().topology->subtopologies.at("1").changelogs.empty());
  EXPECT_EQ(on.fetched(), 7);
}

TEST_F(StreamsGroup, DelaysTheFirstAssignmentAndKeepsTheInterval) {
  on.streams = {};
  on.streams.max_size = 2;
  on->set_streams_settings(on.streams);
  EXPECT_THAT(only(status::assignment_delayed, on.step(a)), HasSubstr("initial"));
  EXPECT_EQ(a.epoch, 1);
  on.step(b);
  EXPECT_EQ(on.send(streams_thread{"c", "r"}.request()).error, errc::group_max_size_reached);
  on.advance(3000);
  on.step(a);
  EXPECT_EQ(a.running.size(), 2U);
  on.leave(b);
  EXPECT_THAT(only(status::assignment_delayed, on.step(a)), HasSubstr("interval"));
  on.advance(1000);
  on.step(a);
  EXPECT_EQ(a.running.size(), 4U);
}

TEST_F(StreamsGroup, RemovesSilentAndSlowMembersAlsoAfterARestart) {
  on.step(a);
  on.step(b);
  on.step(a);
  on.restart();
  on.advance(19'999);
  EXPECT_EQ(on.state().members.size(), 2U);
  on.advance(1);
  EXPECT_FALSE(on.state().members.contains("a"));
  on.append_error = errc::not_enough_replicas;
  on.advance(25'000);
  EXPECT_EQ(on.state().members.size(), 1U);
  on.append_error = errc::none;
  on.advance(500);
  EXPECT_EQ(on.state().name(), "Empty");
}

TEST_F(StreamsGroup, LetsAnAdminRemoveAMember) {
  on.converge({&a, &b});
  const std::vector<leaving_member> members{{.id = "b"}, {.id = "stranger"}};
  leave_result removed;
  on->leave("g", members, on.now(), [&](leave_result value) { removed = std::move(value); });
  on.settle();
  EXPECT_EQ(removed.members, (std::vector{errc::none, errc::unknown_member_id}));
  on.step(a);
  EXPECT_EQ(a.running.size(), 4U);
}

class StaticStreamsMembers : public StreamsGroup {
 public:
  StaticStreamsMembers() {
    a.instance = "first";
    b.instance = "second";
    successor.instance = "first";
    on.converge({&a, &b});
  }

  streams_heartbeat_result stop(const streams_thread& thread, bool asks_for_shutdown = false) {
    return on.send({.group_id = "g",
                    .member_id = thread.id,
                    .member_epoch = static_leave_epoch,
                    .instance_id = *thread.instance,
                    .shutdown_application = asks_for_shutdown});
  }

  streams_thread successor{"z", "p"};
};

TEST_F(StaticStreamsMembers, KeepTheirTasksThroughARestartWithoutANewAssignment) {
  on.streams.max_size = 2;
  on->set_streams_settings(on.streams);
  const task_set others = b.running;
  const std::int32_t epoch = b.epoch;
  EXPECT_EQ(on.step(successor).error, errc::unreleased_instance_id);
  EXPECT_EQ(stop(a).member_epoch, static_leave_epoch);
  on.restart();
  on.converge({&b});
  EXPECT_EQ(b.running, others);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = a.epoch}), errc::stale_member_epoch);
  EXPECT_EQ(on.step(successor).member_epoch, epoch);
  EXPECT_EQ(successor.running, a.running);
  EXPECT_EQ(on.state().name(), "Stable");
  EXPECT_EQ(on.commit_code({.member = "z", .generation = epoch}), errc::none);
  const streams_state before = on.state();
  on.restart();
  EXPECT_TRUE(on.state() == before);
  EXPECT_EQ(on.step(a).error, errc::fenced_instance_id);
  EXPECT_EQ(stop(a).error, errc::fenced_instance_id);
}

TEST_F(StaticStreamsMembers, MayReturnUnderTheSameMemberId) {
  const task_set tasks = a.running;
  stop(a);
  EXPECT_EQ(on.step(a).error, errc::fenced_member_epoch);
  on.step(a);
  EXPECT_EQ(a.running, tasks);
}

TEST_F(StaticStreamsMembers, LoseTheirTasksWhenTheirSessionEnds) {
  stop(a);
  on.advance(44'000);
  on.step(b);
  EXPECT_EQ(b.running.size(), 2U);
  on.advance(1'000);
  on.step(b);
  EXPECT_EQ(b.running.size(), 4U);
  EXPECT_EQ(on.step(a).error, errc::unknown_member_id);
  on.converge({&successor, &b});
  EXPECT_EQ(successor.running.size(), 2U);
}

TEST_F(StaticStreamsMembers, InAnotherProcessNeverShareATaskWithItsOtherThreads) {
  on.set_standbys(1);
  on.converge({&a, &b});
  stop(a);
  successor.process = b.process;
  for (int round = 0; round < 6; ++round) {
    for (streams_thread* thread : {&successor, &b}) {
      on.step(*thread);
      for (const streams_task& task : successor.running) {
        EXPECT_FALSE(b.running.contains(task.as(task_role::active)) || b.running.contains(task.as(task_role::standby)));
      }
    }
  }
  EXPECT_EQ(successor.running.size() + b.running.size(), 4U);
}

TEST_F(StaticStreamsMembers, CanStartAgainAfterAShutdownRequest) {
  stop(a, true);
  EXPECT_THAT(only(status::shutdown_application, on.step(b)), HasSubstr("Member a"));
  stop(b);
  EXPECT_TRUE(on.step(successor).statuses.empty());
}

TEST_F(StaticStreamsMembers, AreRemovedByTheirInstanceId) {
  const std::vector<leaving_member> members{
      {.id = "a", .instance_id = "second"}, {.instance_id = "second"}, {.instance_id = "third"}};
  leave_result removed;
  on->leave("g", members, on.now(), [&](leave_result value) { removed = std::move(value); });
  on.settle();
  EXPECT_EQ(removed.members, (std::vector{errc::fenced_instance_id, errc::none, errc::unknown_member_id}));
  on.step(a);
  EXPECT_EQ(a.running.size(), 4U);
}

TEST_F(StreamsGroup, PromotesStandbysAndTellsEveryMemberTheEndpoints) {
  a.port = 1;
  b.port = 2;
  streams_thread sibling{"c", "q", 2};
  on.set_standbys(1);
  on.converge({&a, &b, &sibling});
  EXPECT_FALSE(on.step(a).endpoints);
  on.restart();
  EXPECT_FALSE(on.step(a).endpoints);
  a.endpoints_epoch = -1;
  const endpoint_map both = on.step(a).endpoints.value();
  ASSERT_EQ(both.size(), 2U);
  EXPECT_EQ(both.at({"host", 1}).active.at("g-repartition"), both.at({"host", 2}).standby.at("g-repartition"));
  on.leave(b);
  on.leave(sibling);
  EXPECT_EQ(on.step(a).endpoints.value().size(), 1U);
  on.converge({&a});
  EXPECT_EQ(tasks_text(a.running), "0_0 0_1 1_0 1_1");
}

TEST_F(StreamsGroup, PassesAShutdownRequestOnUntilItIsEmpty) {
  on.converge({&a, &b});
  EXPECT_EQ(on.leave(streams_thread{"stranger", "r"}, true).error, errc::unknown_member_id);
  EXPECT_TRUE(on.step(b).statuses.empty());
  on.leave(a, true);
  EXPECT_THAT(only(status::shutdown_application, on.step(b)), HasSubstr("Member a"));
  on.leave(b);
  EXPECT_TRUE(on.send(streams_thread{"c", "r"}.request()).statuses.empty());
}

TEST_F(StreamsGroup, AcceptsCommitsOfAnOlderEpochOnlyForTasksThatTheMemberKept) {
  on.converge({&a, &b});
  ASSERT_EQ(tasks_text(a.running), "0_0 1_0");
  const transaction_writer writer{producer_id(5), producer_epoch(0)};
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2}), errc::none);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2, .topic = "g-repartition"}), errc::none);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2, .partition = 1}), errc::stale_member_epoch);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 4}), errc::stale_member_epoch);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 3, .version = 8}), errc::unsupported_version);
  EXPECT_EQ(on.commit_code({}), errc::unknown_member_id);
  on.leave(b);
  on.step(a);
  // It has the task again, but another member had it in between.
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2, .partition = 1, .version = 6, .transaction = writer}),
            errc::stale_member_epoch);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2, .partition = 1, .version = 5, .transaction = writer}),
            errc::illegal_generation);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 2, .transaction = writer}), errc::none);
  EXPECT_EQ(on.commit_code({.member = "b", .generation = 3, .transaction = writer}), errc::unknown_member_id);
}

TEST_F(StreamsGroup, ExpiresOffsetsOfTopicsThatItDoesNotReadAndGoesWithTheLast) {
  on.step(a);
  ASSERT_EQ(on.commit_code({.member = "a", .generation = 2, .offset = 7, .retention_ms = 1}), errc::none);
  ASSERT_EQ(on.commit_code({.member = "a", .generation = 2, .topic = "old", .retention_ms = 1}), errc::none);
  for (int i = 0; i < 21; ++i) {
    on.advance(30'000);
    on.step(a);
  }
  EXPECT_EQ(on.fetched(), 7);
  EXPECT_EQ(on.fetched("old"), -1);
  on.advance(600'000);
  EXPECT_TRUE(on->list({}).empty());
  std::vector<int> types;
  for (const record& one : std::span(on.log).last(4)) types.push_back(std::to_integer<int>(one.key.view()[1]));
  // Kafka's replay needs the target's epoch gone before the group's.
  EXPECT_EQ(types, (std::vector{1, 20, 17, 23}));
}

TEST_F(StreamsGroup, ReplacesAnEmptyClassicGroupAndTheReverseAndKeepsTheOffsets) {
  const std::string classic = on.stable_member();
  ASSERT_EQ(on.commit_code({.member = classic, .generation = 1, .offset = 7}), errc::none);
  EXPECT_THAT(on.step(a).error_message, HasSubstr("classic members have stopped"));
  on.advance(10'000);
  ASSERT_EQ(on.step(a).error, errc::none);
  on.restart();
  EXPECT_EQ((*on.join({}))->error, errc::inconsistent_group_protocol);
  EXPECT_EQ(on.beat({.member = "consumer"}).error, errc::group_id_not_found);
  on.leave(a);
  on.stable_member();
  on.restart();
  EXPECT_EQ(on->find_classic("g")->members().size(), 1U);
  EXPECT_EQ(on.fetched(), 7);
}

}  // namespace
}  // namespace moldau::coord
