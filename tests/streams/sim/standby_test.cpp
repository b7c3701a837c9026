#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <iostream>

#include "tests/streams/sim/streams_world.hpp"

/// Standbys, warm-ups and topics by pattern, on one broker and with each guarantee.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

class StreamsGroup : public ::testing::TestWithParam<const char*> {
 protected:
  using text = std::string;

  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(80);
  }

  static void count_into_out(const stream<text, text>& from, store_options store = {.name = "s"}) {
    from.group_by_key()
        .count(std::move(store))
        .to_stream()
        .map_values([](std::int64_t number) { return std::to_string(number); })
        .to("out");
  }
  static builder count(store_options store = {.name = "s"}) {
    builder flow;
    count_into_out(flow.stream<text, text>("in"), std::move(store));
    return flow;
  }
  static std::vector<text_record> keys(int count, const text& value = "v") {
    std::vector<text_record> out;
    out.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) out.push_back({fmt::format("k{}", i), value});
    return out;
  }

  void create(std::initializer_list<const char*> topics, std::int32_t partitions = 1) {
    for (const char* each : topics) cluster_.create(each, partitions);
  }
  /// `restored_` counts the changelog offsets that active tasks had to read before they could start.
  void start(simulated_instance& on, const builder& flow, client::properties more = {}) {
    more.insert({"processing.guarantee", GetParam()});
    application_options options = cluster_.options(std::move(more));
    options.on_restore = [this](const restore_progress& progress) {
      if (progress.position == progress.end) restored_ += progress.end - progress.from;
    };
    on.start(flow, std::move(options));
    ASSERT_TRUE(cluster_.await([&] { return on.is(application_state::running) || on.has_ended(); }));
  }
  [[nodiscard]] bool commits(const text& topic = "in") {
    return cluster_.await([&] { return cluster_.is_committed(topic); }, 30s);
  }
  /// A standby learns of the last commit within a second.
  [[nodiscard]] bool settles(int standby_replicas, rt::duration limit = 30s) {
    cluster_.live(2s);
    return cluster_.await([&] { return cluster_.is_settled(standby_replicas); }, limit);
  }
  void expect_counts(int key_count, const text& count) {
    const auto counts = cluster_.read_table("out");
    EXPECT_EQ(std::ssize(counts), key_count);
    for (const auto& [key, value] : counts) EXPECT_EQ(value, count) << key;
  }

  const client::properties one_standby_{{"num.standby.replicas", "1"}, {"acceptable.recovery.lag", "0"}};
  std::int64_t restored_ = 0;
  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
};

/// The store is in memory, so reopening it would lose it.
TEST_P(StreamsGroup, AStandbyTakesOverWithoutReopeningOrRestoring) {
  create({"in", "out"}, 2);
  const builder flow = count({.name = "s", .in_memory = true});
  start(a_, flow, one_standby_);
  start(b_, flow, one_standby_);
  cluster_.write("in", keys(20));
  ASSERT_TRUE(commits());
  ASSERT_TRUE(settles(1));
  const application_metrics before = b_.app().metrics();
  ASSERT_EQ(before.tasks.size(), 1);
  ASSERT_EQ(before.standbys.size(), 1);
  EXPECT_NE(before.tasks[0].id, before.standbys[0].id);
  EXPECT_THAT(
      before.to_prometheus(),
      HasSubstr(fmt::format("moldau_streams_standby_lag{{application=\"app\",task=\"{}\",role=\"standby\"}} 0\n",
                            before.standbys[0].id)));

  restored_ = 0;
  a_.kill();
  cluster_.write("in", keys(20));
  ASSERT_TRUE(commits());
  const std::int64_t committed_ms = cluster_.wall_ms();
  expect_counts(20, "2");
  const application_metrics after = b_.app().metrics();
  EXPECT_EQ(after.promotions, before.promotions + 1);
  EXPECT_EQ(after.records.restored, before.records.restored);
  EXPECT_EQ(restored_, 0);
  EXPECT_TRUE(after.standbys.empty());
  EXPECT_GT(after.last_rebalance_ms, before.last_rebalance_ms);
  // In virtual time: one commit interval, one poll, and the test's own half second.
  EXPECT_LT(committed_ms - after.last_rebalance_ms, 2'000);
}

TEST_P(StreamsGroup, TasksMoveAsSoonAsTheirWarmUpsHaveCaughtUpAndOneAtATime) {
  create({"in", "out"}, 4);
  const client::properties strict{{"acceptable.recovery.lag", "0"}, {"max.warmup.replicas", "1"}};
  start(a_, count(), strict);
  cluster_.write("in", keys(40));
  ASSERT_TRUE(commits());
  start(b_, count(), strict);
  std::size_t copies_max = 0;
  ASSERT_TRUE(world_.run_until(
      [&] {
        const application_metrics now = b_.app().metrics();
        copies_max = std::max(copies_max, now.standbys.size());
        return now.is_balanced && now.tasks.size() == 2 && now.state == application_state::running;
      },
      20s));
  // The next warm-up begins while the task before it is being handed over.
  EXPECT_LE(copies_max, 2);
  EXPECT_EQ(restored_, 0);
  EXPECT_EQ(b_.app().metrics().promotions, 2);
  cluster_.write("in", keys(40));
  ASSERT_TRUE(commits());
  ASSERT_TRUE(settles(0));
  expect_counts(40, "2");
  EXPECT_EQ(cluster_.read("out").size(), 80);
}

TEST_P(StreamsGroup, ATaskStaysWhileItsWarmUpIsBehindAndTheGroupProbes) {
  create({"in", "out"}, 2);
  client::properties probing{{"acceptable.recovery.lag", "0"}, {"probing.rebalance.interval.ms", "60000"}};
  start(a_, count(), probing);
  cluster_.write("in", keys(20));
  ASSERT_TRUE(commits());
  // The warm-up's first fetch takes 80 s.
  probing.insert({{"restore.consumer.fetch.min.bytes", "1000000"},
                  {"restore.consumer.fetch.max.wait.ms", "80000"},
                  {"restore.consumer.request.timeout.ms", "100000"}});
  start(b_, count(), probing);
  cluster_.live(50s);
  const application_metrics early = b_.app().metrics();
  cluster_.live(20s);
  const application_metrics late = b_.app().metrics();
  EXPECT_GT(late.rebalances, early.rebalances);
  EXPECT_FALSE(late.is_balanced);
  EXPECT_TRUE(late.tasks.empty());
  ASSERT_EQ(late.standbys.size(), 1);
  EXPECT_TRUE(late.standbys[0].is_warmup);
  EXPECT_GT(late.standbys[0].lag, 0);
  ASSERT_TRUE(settles(0));
  EXPECT_EQ(b_.app().metrics().tasks.size(), 1);
}

TEST_P(StreamsGroup, AStandbyOfATablesOwnTopicStaysAtTheCommittedOffset) {
  create({"table", "out"});
  builder flow;
  // The count of a value is wrong if the table has a row before the row is processed.
  flow.table<text, text>("table", {.name = "t"})
      .group_by([](const text& value) { return std::pair(value, value); })
      .count({.name = "s"})
      .to_stream()
      .map_values([](std::int64_t number) { return std::to_string(number); })
      .to("out");
  flow.optimize();
  start(a_, flow, one_standby_);
  start(b_, flow, one_standby_);
  cluster_.write("table", keys(5, "old"));
  ASSERT_TRUE(commits("table"));
  ASSERT_TRUE(commits("app-s-repartition"));
  ASSERT_TRUE(settles(1));
  const bool is_on_a = a_.app().metrics().tasks.at(0).id == "0_0";
  restored_ = 0;
  (is_on_a ? a_ : b_).kill();
  cluster_.write("table", keys(5, "new"));
  ASSERT_TRUE(commits("table"));
  ASSERT_TRUE(commits("app-s-repartition"));
  EXPECT_THAT(cluster_.read_table("out"), ElementsAre(Pair("new", "5"), Pair("old", "0")));
  EXPECT_EQ(restored_, 0);
  EXPECT_FALSE((is_on_a ? b_ : a_).has_warned("restored from the beginning"));
}

TEST_P(StreamsGroup, WindowsExpireOnAStandbyToo) {
  create({"in"});
  builder flow;
  static_cast<void>(flow.stream<text, text>("in").group_by_key().windowed(tumbling(1s).grace(0s)).count({.name = "s"}));
  start(a_, flow, one_standby_);
  start(b_, flow, one_standby_);
  const std::int64_t start_ms = cluster_.wall_ms() - 86'400'000;
  for (std::int64_t i = 0; i < 20; ++i) {
    cluster_.write("in", {{"k", "v", start_ms + i * 600'000}});
    cluster_.live(1s);
  }
  ASSERT_TRUE(settles(1));
  EXPECT_EQ(b_.app().metrics().records.restored, 20);
  EXPECT_EQ(cluster_.close(b_), "");
  // A simulated disk keeps the rows that hadn't expired when they were saved.
  EXPECT_THAT(b_.folder().tasks.at({}).stores.at("s").totals().rows,
              ::testing::AllOf(::testing::Gt(0), ::testing::Lt(12)));
}

TEST_P(StreamsGroup, AStandbyThatWasFrozenWhileATombstoneWasCompactedIsRebuilt) {
  create({"in", "out", "table"});
  builder flow({.watermarks = false});
  flow.stream<text, text>("in")
      .left_join(flow.table<text, text>("table", {.name = "s"}),
                 [](const text&, const text* row) { return row != nullptr ? *row : "none"; })
      .to("out");
  client::properties compacting = one_standby_;
  compacting.insert({{"topic.delete.retention.ms", "6000"},
                     {"topic.segment.ms", "300"},
                     {"topic.min.cleanable.dirty.ratio", "0.01"}});
  start(a_, flow, compacting);
  start(b_, flow, compacting);
  cluster_.write("table", {{"k", "old"}});
  ASSERT_TRUE(commits("table"));
  ASSERT_TRUE(settles(1));
  b_.host().pause(40s);
  // The fetch that is under way gets this row, and not the tombstone.
  cluster_.write("table", {{"other", "v"}});
  ASSERT_TRUE(commits("table"));
  cluster_.write("table", {{"k", std::nullopt}});
  ASSERT_TRUE(cluster_.await(
      [&] {
        cluster_.write("table", {{"other", "v"}});
        return std::ranges::count(cluster_.read("app-s-changelog"), "k", &text_record::key) == 0;
      },
      35s));
  ASSERT_TRUE(cluster_.await([&] { return b_.has_warned("compaction may have removed deletions"); }));
  ASSERT_TRUE(settles(1));
  EXPECT_EQ(cluster_.close(a_), "");
  cluster_.write("in", {{"k", "?"}});
  ASSERT_TRUE(commits());
  EXPECT_THAT(cluster_.read_table("out"), ElementsAre(Pair("k", "none")));
}

TEST_P(StreamsGroup, StandbysBeginWhenKilledInstancesRestartWithTheSetting) {
  create({"in", "out"}, 2);
  start(a_, count());
  start(b_, count());
  ASSERT_TRUE(settles(0));
  start(a_, count(), one_standby_);
  start(b_, count(), one_standby_);
  EXPECT_TRUE(settles(1));
}

TEST_P(StreamsGroup, APatternFollowsTopicsThatAppearVanishAndComeBack) {
  create({"in-1", "out"}, 2);
  builder flow({.watermarks = false});
  count_into_out(flow.stream_matching<text, text>("in-.*"));
  client::properties watchful = one_standby_;
  start(a_, flow, watchful);
  // The other instance hears of new topics only through the rebalance.
  watchful.insert({"metadata.max.age.ms", "2000"});
  start(b_, flow, watchful);
  int count = 0;
  const auto feed = [&](const text& topic) {
    cluster_.write(topic, keys(8));
    EXPECT_TRUE(commits(topic)) << topic;
    expect_counts(8, std::to_string(++count));
  };
  feed("in-1");
  create({"in-2"}, 2);
  feed("in-2");
  cluster_.get(cluster_.admin().delete_topics({"in-1"}));
  feed("in-2");
  // The new topic is as long as the old one was before the application can notice.
  for (simulated_instance* each : {&a_, &b_}) each->host().pause(2s);
  cluster_.get(cluster_.admin().delete_topics({"in-2"}));
  create({"in-2"}, 2);
  cluster_.write("in-2", keys(8));
  cluster_.write("in-2", keys(8));
  ASSERT_TRUE(settles(1));
  ASSERT_TRUE(commits("in-2"));
  for (const auto& [key, value] : cluster_.read_table("out")) {
    // At least once, the new topic may be read before and after the application notices that it is new.
    EXPECT_GE(std::stoi(value), count + 2) << key;
    EXPECT_LE(std::stoi(value), count + (GetParam() == text("at_least_once") ? 4 : 2)) << key;
  }
  EXPECT_TRUE(a_.has_warned("topic in-1 has been deleted"));
  EXPECT_TRUE(settles(1));

  create({"in-3"}, 3);
  ASSERT_TRUE(cluster_.await([&] { return b_.has_ended(); }));
  EXPECT_THAT(b_.failure(), HasSubstr("app-s-changelog has 2 partitions and the application needs 3"));
}

TEST_P(StreamsGroup, ATopicThatIsDeletedBeforeTheCommitDoesNotHoldUpTheOthers) {
  create({"out"});
  builder flow;
  flow.stream_matching<text, text>("in-.*").to("out");
  start(a_, flow, {{"metadata.max.age.ms", "2000"}, {"commit.interval.ms", "8000"}});
  EXPECT_TRUE(a_.app().metrics().tasks.empty());
  create({"in-1", "in-2"});
  cluster_.write("in-1", {{"first", "v"}});
  ASSERT_TRUE(commits("in-1"));
  cluster_.write("in-1", {{"kept", "v"}});
  cluster_.write("in-2", {{"doomed", "v"}});
  ASSERT_TRUE(cluster_.await([&] { return a_.app().metrics().records.processed == 3; }));
  ASSERT_EQ(cluster_.committed("in-2"), 0);
  cluster_.get(cluster_.admin().delete_topics({"in-2"}));
  ASSERT_TRUE(commits("in-1"));
  EXPECT_EQ(std::ranges::count(cluster_.read("out"), "kept", &text_record::key), 1);
  EXPECT_EQ(cluster_.close(a_), "");
}

INSTANTIATE_TEST_SUITE_P(, StreamsGroup, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return std::string(each.param); });

}  // namespace
}  // namespace moldau::streams
