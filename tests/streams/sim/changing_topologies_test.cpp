#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/assignor.hpp"
#include "moldau/client/consumer.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Two versions of a program in one group, side by side and one after the other.
namespace moldau::streams {
namespace {
namespace changing_topologies {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::SizeIs;
using text = std::string;

constexpr std::size_t keys = 20;

builder copying() {
  builder flow({.watermarks = false});
  flow.stream<text, text>("in").to("out");
  return flow;
}

builder joining() {
  builder flow({.watermarks = false});
  const auto in = flow.stream<text, text>("in");
  in.join(flow.table<text, text>("table", {.name = "rows"}), [](const text&, const text& row) {
      return row;
    }).to("out");
  return flow;
}

/// The second sub-topology counts "table" in these windows, or without any.
builder copying_and_counting(std::optional<time_windows> windows, const text& store = "counts") {
  builder flow = copying();
  const auto grouped = flow.stream<text, text>("table").group_by_key();
  if (windows) {
    static_cast<void>(grouped.windowed(*windows).count({.name = store}));
  } else {
    static_cast<void>(grouped.count({.name = store}));
  }
  return flow;
}

builder repartitioning(const text& name) {
  builder flow;
  flow.use_watermarks(1s);
  flow.stream<text, text>("in").repartition(name).to("out");
  return flow;
}

/// A leader that reads "in" alone, and sends no user data. It gives every partition to the instance.
class foreign_leader final : public client::assignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "stream"; }
  [[nodiscard]] client::rebalance_protocol protocol() const override { return client::rebalance_protocol::cooperative; }
  async<client::group_assignments> assign(client::assignable_topics topics,
                                          client::group_subscriptions members) override {
    client::group_assignments out;
    for (const auto& [id, member] : members) {
      out[id] = {};
      if (!member.user_data) continue;
      for (std::size_t i = 0; i < topics.at("in").partitions(); ++i) {
        out[id].partitions.push_back({"in", partition_id(static_cast<std::int32_t>(i))});
      }
    }
    has_led = true;
    return out;
  }

  bool has_led = false;
};

class ChangingTopologies : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "table", "out"}) cluster_.create(topic, 4);
    write("table", "row");
    cluster_.live(1s);
  }
  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(80);
  }

  void start(simulated_instance& on, const builder& flow) {
    on.start(flow, cluster_.options({{"processing.guarantee", GetParam()}}));
  }
  [[nodiscard]] bool runs(simulated_instance& on, std::size_t tasks) {
    return cluster_.await(
        [&] { return on.is(application_state::running) && on.app().metrics().tasks.size() == tasks; });
  }
  [[nodiscard]] bool warns(const simulated_instance& on, const char* words) {
    return cluster_.await([&] { return on.has_warned(words); });
  }
  [[nodiscard]] bool commits(const text& topic = "in") {
    return cluster_.await([&] { return cluster_.is_committed(topic); });
  }
  void write(const text& topic, const text& value) {
    for (std::size_t i = 0; i < keys; ++i) cluster_.send(topic, {"k" + std::to_string(i), value});
    cluster_.flush();
  }
  void expect_results(const text& value) {
    ASSERT_TRUE(commits());
    cluster_.live(1s);
    const std::map<text, text> results = cluster_.read_table("out");
    EXPECT_THAT(results, SizeIs(keys));
    EXPECT_THAT(results, Each(Pair(::testing::_, value)));
  }
  /// Why `a_` doesn't start with this version, on a new disk.
  text refusal_of(const builder& flow) {
    a_.kill();
    a_.replace_disk();
    start(a_, flow);
    return cluster_.await([&] { return a_.has_ended(); }, 20s) ? a_.failure() : "";
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
};

TEST_P(ChangingTopologies, AVersionThatAddsATableWaitsUntilItLeadsTheGroup) {
  start(a_, copying());
  ASSERT_TRUE(runs(a_, 4));
  start(b_, joining());
  ASSERT_TRUE(warns(b_, "has the inputs [in, table] and the stores [rows], but the group's leader has other inputs"));
  write("in", "copied");
  expect_results("copied");
  EXPECT_THAT(b_.app().metrics().tasks, IsEmpty());
  ASSERT_EQ(cluster_.close(a_), "");
  write("in", "v");
  expect_results("row");
}

TEST_P(ChangingTopologies, AVersionThatDropsATableWaitsToo) {
  start(a_, joining());
  ASSERT_TRUE(runs(a_, 4));
  start(b_, copying());
  ASSERT_TRUE(warns(b_, "the group's leader has other inputs"));
  write("in", "v");
  expect_results("row");
  EXPECT_TRUE(cluster_.is_settled(0));
}

TEST_P(ChangingTopologies, VersionsShareTheSubTopologiesThatTheyHaveInCommon) {
  start(a_, copying_and_counting({}));
  ASSERT_TRUE(runs(a_, 8));
  start(b_, copying_and_counting({}, "renamed"));
  ASSERT_TRUE(warns(b_, "sub-topology 1 has the inputs [table] and the stores [renamed]"));
  ASSERT_TRUE(runs(b_, 2));
  ASSERT_TRUE(runs(a_, 6));
  for (const task_metrics& task : b_.app().metrics().tasks) EXPECT_THAT(task.id, ::testing::StartsWith("0_"));
}

TEST_P(ChangingTopologies, ATaskFromALeaderThatNamesNoTopologyIsNotOpened) {
  const auto leader = std::make_shared<foreign_leader>();
  moldau::testing::sim::host& host = world_.add_host("foreign");
  client::consumer_options options{
      .client = {.bootstrap_servers = cluster_.brokers().addresses(), .world = moldau::world(host.core())}};
  options.group_id = "app";
  options.assignors = {leader};
  client::consumer member = client::consumer::make(options).value();
  cluster_.get(member.subscribe({"in"}));
  const auto polls_until = [&](const auto& holds) {
    return cluster_.await([&] {
      cluster_.get(member.poll(100ms));
      return holds();
    });
  };
  EXPECT_TRUE(polls_until([&] { return leader->has_led; }));
  write("in", "v");
  start(b_, joining());
  EXPECT_TRUE(polls_until([&] { return b_.has_warned("waits: the group's leader runs another topology"); }));
  cluster_.live(3s);
  EXPECT_EQ(cluster_.committed("in"), 0);
  cluster_.get(member.close());
  expect_results("row");
  host.kill();
}

TEST_P(ChangingTopologies, NoRecordIsLostWhileInstancesAreKilledAndChangeTheirVersions) {
  std::array<simulated_instance*, 3> instances{&a_, &b_, &cluster_.add_instance()};
  for (simulated_instance* each : instances) start(*each, copying());
  std::size_t written = 0;
  for (int round = 0; round < 16; ++round) {
    simulated_instance& changed = *instances.at(world_.random().next() % instances.size());
    ASSERT_FALSE(changed.has_ended()) << changed.failure();
    if (world_.random().next() % 2 == 0) static_cast<void>(cluster_.close(changed));
    start(changed, world_.random().next() % 2 == 0 ? copying() : joining());
    write("in", "v");
    written += keys;
    cluster_.live(std::chrono::seconds(world_.random().next() % 12));
  }
  ASSERT_TRUE(commits());
  cluster_.live(1s);
  // A result has the timestamp of its record, and those differ from round to round.
  std::map<std::pair<text, std::int64_t>, int> results;
  for (const text_record& each : cluster_.read("out")) ++results[{each.key, each.timestamp_ms}];
  EXPECT_THAT(results, SizeIs(written));
  if (text(GetParam()) == "exactly_once_v2") EXPECT_THAT(results, Each(Pair(::testing::_, 1)));
}

TEST_P(ChangingTopologies, AStoreWhoseKindOrWindowsChangedIsRefusedByName) {
  start(a_, copying_and_counting(tumbling(1min).grace(0s)));
  ASSERT_TRUE(commits("table"));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_THAT(refusal_of(copying_and_counting({})), HasSubstr("store counts is now a key-value store"));
  EXPECT_THAT(refusal_of(copying_and_counting(tumbling(2min).grace(0s))),
              HasSubstr("store counts now has windows of 120000 ms"));
  EXPECT_THAT(refusal_of(copying_and_counting(hopping(1min, 1s).grace(0s))), HasSubstr("that advance by 1000 ms"));
  EXPECT_EQ(refusal_of(copying_and_counting(tumbling(1min).grace(1s))), "");
  EXPECT_EQ(refusal_of(copying_and_counting(tumbling(2min).grace(0s), "renamed")), "");
}

TEST_P(ChangingTopologies, UnreadRecordsOfAnAbandonedTopicAreRefusedButItsWatermarksAreNot) {
  const text topic = "app-old-repartition";
  write("in", "first");
  start(a_, repartitioning("old"));
  expect_results("first");
  ASSERT_EQ(cluster_.close(a_), "");
  write(topic, "second");
  EXPECT_THAT(refusal_of(copying()), HasSubstr("left unread records in " + topic));
  EXPECT_THAT(refusal_of(repartitioning("new")), HasSubstr("left unread records in " + topic));
  start(a_, repartitioning("old"));
  cluster_.live(10s);
  expect_results("second");
  ASSERT_EQ(cluster_.close(a_), "");
  // The idle writers' last watermarks count as unread.
  std::map<topic_partition, client::committed_offset> earlier;
  for (const auto& [partition, end] : cluster_.ends(topic)) earlier[partition].offset = offset(end.value() - 4);
  cluster_.get(cluster_.admin().alter_group_offsets("app", earlier));
  ASSERT_FALSE(cluster_.is_committed(topic));
  write("in", "third");
  EXPECT_EQ(refusal_of(repartitioning("new")), "");
  expect_results("third");
}

TEST_P(ChangingTopologies, AnAbandonedTopicThatWasNeverReadIsRefusedUntilItIsDeleted) {
  const text topic = "app-old-repartition";
  cluster_.create("app-other-application-repartition", 1);
  write("app-other-application-repartition", "foreign");
  write("in", "first");
  start(a_, repartitioning("old"));
  expect_results("first");
  ASSERT_EQ(cluster_.close(a_), "");
  std::vector<topic_partition> partitions;
  for (const auto& [partition, end] : cluster_.ends(topic)) partitions.push_back(partition);
  cluster_.get(cluster_.admin().delete_group_offsets("app", partitions));
  write(topic, "second");
  EXPECT_THAT(refusal_of(copying()), HasSubstr("left unread records in " + topic));
  cluster_.get(cluster_.admin().delete_topics({topic}));
  cluster_.live(1s);
  EXPECT_EQ(refusal_of(copying()), "");
}

TEST_P(ChangingTopologies, TasksWaitIfAnAbandonedTopicGotRecordsAfterTheStart) {
  write("in", "first");
  start(a_, repartitioning("old"));
  expect_results("first");
  start(b_, repartitioning("new"));
  ASSERT_TRUE(warns(b_, "tasks wait until the group's leader"));
  a_.kill();
  write("app-old-repartition", "second");
  EXPECT_TRUE(warns(b_, "can't start yet: an earlier version of the program left unread records"));
}

TEST_P(ChangingTopologies, AStoreWhoseValuesChangedTheirTypeIsRefusedByName) {
  builder reducing = copying();
  static_cast<void>(reducing.stream<text, text>("table").group_by_key().reduce(
      [](const text&, const text& last) { return last; }, {.name = "counts"}));
  start(a_, reducing);
  ASSERT_TRUE(commits("table"));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_THAT(refusal_of(copying_and_counting({})),
              HasSubstr("store counts now holds 64-bit integers, but its rows hold text"));
  EXPECT_EQ(refusal_of(reducing), "");
}

TEST_P(ChangingTopologies, AnAggregateWhoseKeysChangedTheirTypeIsRefusedByName) {
  builder by_length = copying();
  static_cast<void>(by_length.stream<text, text>("table")
                        .group_by([](const text& value) { return static_cast<std::int64_t>(value.size()); })
                        .count({.name = "counts"}));
  start(a_, copying_and_counting({}));
  ASSERT_TRUE(commits("table"));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_THAT(refusal_of(by_length), HasSubstr("store counts now has 64-bit integers as keys, but its rows have text"));
}

TEST_P(ChangingTopologies, ATaskRefusesAStoreThatTheOtherVersionCommittedAfterTheStart) {
  cluster_.get(cluster_.admin().delete_records(cluster_.ends("table")));
  start(a_, copying_and_counting(tumbling(1min).grace(0s)));
  ASSERT_TRUE(runs(a_, 8));
  start(b_, copying_and_counting(tumbling(2min).grace(0s)));
  ASSERT_TRUE(warns(b_, "the group's leader has other stores"));
  write("table", "row");
  ASSERT_TRUE(commits("table"));
  ASSERT_EQ(cluster_.close(a_), "");
  ASSERT_TRUE(cluster_.await([&] { return b_.has_ended(); }));
  EXPECT_THAT(b_.failure(), HasSubstr("store counts now has windows of 120000 ms"));
}

TEST_P(ChangingTopologies, ALongerGracePeriodRaisesTheChangelogsRetentionAndAShorterOneKeepsIt) {
  const auto retention_with = [&](std::chrono::milliseconds grace) {
    start(a_, copying_and_counting(tumbling(1h).grace(grace)));
    EXPECT_TRUE(runs(a_, 8));
    EXPECT_EQ(cluster_.close(a_), "");
    const client::config_resource topic{.name = "app-counts-changelog"};
    const auto settings = cluster_.get(cluster_.admin().describe_configs({topic})).at(topic).value();
    return std::chrono::milliseconds(
        std::stoll(std::ranges::find(settings, "retention.ms", &client::config_entry::name)->value.value()));
  };
  EXPECT_EQ(retention_with(0h), 25h);
  EXPECT_EQ(retention_with(100h), 125h);
  EXPECT_EQ(retention_with(1h), 125h);
}

INSTANTIATE_TEST_SUITE_P(Guarantees, ChangingTopologies, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return text(each.param); });

}  // namespace changing_topologies
}  // namespace
}  // namespace moldau::streams
