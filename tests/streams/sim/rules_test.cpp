#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <iostream>

#include "tests/streams/sim/streams_world.hpp"

/// One fault at a time, on one broker.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

class StreamsRules : public ::testing::Test {
 protected:
  using text = std::string;

  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(80);
  }

  static builder copy() {
    builder flow;
    flow.stream<text, text>("in").to("out");
    return flow;
  }
  static builder count(source_options from = {}) {
    builder flow({.refuse_future_times = false});
    flow.stream<text, text>("in", std::move(from))
        .group_by_key()
        .count({.name = "s"})
        .to_stream()
        .map_values([](std::int64_t number) { return std::to_string(number); })
        .to("out");
    return flow;
  }
  static builder lookup() {
    builder flow({.watermarks = false});
    flow.stream<text, text>("in")
        .left_join(flow.table<text, text>("table", {.name = "s"}),
                   [](const text&, const text* row) { return row != nullptr ? *row : "none"; })
        .to("out");
    return flow;
  }
  /// The value is the record's time.
  static source_options timed_by_value() {
    return {.timestamp_of = [](const record_view& record, std::int64_t) -> std::int64_t {
      return std::stoll(text(as_text(record.value.value())));
    }};
  }
  static std::vector<text_record> numbered(int from, int to, const text& value = "v") {
    std::vector<text_record> out;
    for (int i = from; i < to; ++i) out.push_back({fmt::format("k{}", i), value});
    return out;
  }

  void create(std::initializer_list<const char*> topics, std::int32_t partitions = 1) {
    for (const char* each : topics) cluster_.create(each, partitions);
  }
  void start(simulated_instance& on, const builder& flow, client::properties more = {}) {
    start_with(on, flow, cluster_.options(std::move(more)));
  }
  void start_with(simulated_instance& on, const builder& flow, application_options options) {
    on.start(flow, std::move(options));
    ASSERT_TRUE(cluster_.await([&] { return on.is(application_state::running) || on.has_ended(); }));
  }
  [[nodiscard]] bool commits(const text& topic = "in") {
    return cluster_.await([&] { return cluster_.is_committed(topic); });
  }
  [[nodiscard]] text failure_of(simulated_instance& instance) {
    return cluster_.await([&] { return instance.has_ended(); }) ? instance.failure() : "it goes on";
  }
  [[nodiscard]] std::vector<text> keys_in(const text& topic) {
    std::vector<text> out;
    for (const text_record& each : cluster_.read(topic)) out.push_back(each.key);
    return out;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
};

TEST_F(StreamsRules, RecordsWaitForALateOutputTopicAlsoWhenReadingBeganAtTheEnd) {
  create({"in"});
  cluster_.write("in", numbered(0, 5));
  start(a_, copy(), {{"auto.offset.reset", "latest"}});
  cluster_.write("in", numbered(5, 25));
  cluster_.live(12s);
  EXPECT_EQ(cluster_.committed("in"), 5);
  EXPECT_TRUE(a_.has_warned("topic out doesn't exist"));
  create({"out"});
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.read_table("out").size(), 20);
}

TEST_F(StreamsRules, AnOutputThatNeverComesStopsTheApplicationEvenIfWriteErrorsAreSkipped) {
  create({"in"});
  cluster_.write("in", numbered(0, 5));
  application_options options = cluster_.options({{"task.timeout.ms", "10000"}});
  options.on_write_error = on_error::skip;
  start_with(a_, copy(), options);
  EXPECT_THAT(failure_of(a_), HasSubstr("couldn't commit for 10000 ms (task.timeout.ms): topic out takes no records"));
  EXPECT_EQ(cluster_.committed("in"), 0);
}

TEST_F(StreamsRules, RebalancesWithoutFailuresCountEachRecordOnce) {
  create({"in", "out"}, 4);
  const client::properties seldom{{"commit.interval.ms", "30000"}};
  start(a_, count(), seldom);
  cluster_.write("in", numbered(0, 12));
  start(b_, count(), seldom);
  cluster_.write("in", numbered(0, 12));
  cluster_.live(5s);
  EXPECT_EQ(a_.app().metrics().tasks.size(), 2);
  EXPECT_EQ(cluster_.close(a_), "");
  cluster_.write("in", numbered(0, 12));
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.read("out").size(), 36);
  for (const auto& [key, value] : cluster_.read_table("out")) EXPECT_EQ(value, "3") << key;
}

TEST_F(StreamsRules, AFrozenInstanceDiscardsItsChangesWhenItWakesUp) {
  create({"in", "out"});
  start(a_, count(), {{"commit.interval.ms", "10000"}});
  cluster_.write("in", std::vector<text_record>(10, {"k", "v"}));
  cluster_.live(1s);
  a_.host().pause(20s);
  start(b_, count());
  cluster_.write("in", std::vector<text_record>(90, {"k", "v"}));
  ASSERT_TRUE(commits());
  const std::size_t changes = cluster_.read("app-s-changelog").size();
  cluster_.live(25s);
  EXPECT_TRUE(a_.has_warned("the group went on without this instance"));
  EXPECT_EQ(cluster_.read("app-s-changelog").size(), changes);
}

TEST_F(StreamsRules, AFencedInstanceJoinsAnewButOneOfTwoWithTheSameFolderStops) {
  create({"in", "out"});
  b_.folder().process_id = a_.folder().process_id;
  start(a_, count());
  start(b_, count());
  EXPECT_THAT(failure_of(a_), HasSubstr("a copy of one state folder"));
  EXPECT_TRUE(b_.has_warned("the thread joins the group anew"));
  cluster_.write("in", numbered(0, 3));
  EXPECT_TRUE(commits());
}

TEST_F(StreamsRules, AnOptimizedTableKeepsTheRowsBehindItsCommittedOffset) {
  create({"in", "out", "table"});
  builder flow = lookup();
  flow.optimize();
  start(a_, flow);
  cluster_.write("table", numbered(0, 5, "row"));
  ASSERT_TRUE(commits("table"));
  EXPECT_EQ(cluster_.close(a_), "");
  cluster_.write("table", numbered(5, 10, "row"));
  start(b_, flow, {{"commit.interval.ms", "30000"}});
  b_.kill();
  start(a_, flow);
  ASSERT_TRUE(commits("table"));
  EXPECT_EQ(cluster_.close(a_), "");
  start(b_, flow);
  cluster_.write("in", numbered(0, 10));
  ASSERT_TRUE(commits());
  for (const text_record& each : cluster_.read("out")) EXPECT_EQ(each.value, "row") << each.key;
}

TEST_F(StreamsRules, ARowStaysDeletedForAnInstanceThatWasDownWhileItsTombstoneWasCompacted) {
  create({"in", "out", "table"});
  const client::properties compacting{
      {"topic.delete.retention.ms", "100"}, {"topic.segment.ms", "300"}, {"topic.min.cleanable.dirty.ratio", "0.01"}};
  start(a_, lookup(), compacting);
  cluster_.write("table", {{"k", "old"}});
  ASSERT_TRUE(commits("table"));
  EXPECT_EQ(cluster_.close(a_), "");
  start(b_, lookup(), compacting);
  cluster_.write("table", {{"k", std::nullopt}});
  ASSERT_TRUE(commits("table"));
  ASSERT_TRUE(cluster_.await([&] {
    cluster_.write("table", {{"other", "v"}});
    return std::ranges::count(keys_in("app-s-changelog"), "k") == 0;
  }));
  EXPECT_EQ(cluster_.close(b_), "");
  start(a_, lookup(), compacting);
  cluster_.write("in", {{"k", "?"}});
  ASSERT_TRUE(commits());
  EXPECT_THAT(cluster_.read_table("out"), ElementsAre(Pair("k", "none")));
}

TEST_F(StreamsRules, TheFolderOfATaskThatHasLeftIsDeletedAfterTheDelay) {
  create({"in", "out"}, 2);
  start(a_, count(), {{"state.cleanup.delay.ms", "10000"}});
  start(b_, count());
  cluster_.live(5s);
  EXPECT_EQ(a_.folder().tasks.size(), 2);
  cluster_.live(10s);
  EXPECT_EQ(a_.folder().tasks.size(), 1);
}

TEST_F(StreamsRules, LocalStateIsDiscardedWhenItsChangelogHasBeenReplaced) {
  create({"in", "out"});
  start(a_, count());
  cluster_.write("in", {{"k", "v"}});
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(a_), "");
  cluster_.get(cluster_.admin().delete_topics({"app-s-changelog"}));
  // As Kafka's tools do: the commit has no metadata.
  cluster_.get(cluster_.admin().alter_group_offsets("app", {{{"in", partition_id(0)}, {.offset = offset(1)}}}));
  start(b_, count());
  cluster_.write("in", numbered(0, 3));
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(b_), "");
  start(a_, count());
  cluster_.write("in", {{"k", "v"}});
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.read_table("out").at("k"), "1");
}

TEST_F(StreamsRules, ARestoreBeginsAnewWhenItsChangelogIsTrimmed) {
  create({"in", "out"});
  start(a_, count(), {{"topic.cleanup.policy", "compact,delete"}});
  cluster_.write("in", numbered(0, 20));
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(a_), "");
  application_options options = cluster_.options();
  bool is_opened = false;
  options.on_restore = [&](const restore_progress&) {
    if (!std::exchange(is_opened, true)) b_.host().pause(2s);
  };
  b_.start(count(), options);
  ASSERT_TRUE(world_.run_until([&] { return is_opened; }));
  cluster_.get(cluster_.admin().delete_records({{{"app-s-changelog", partition_id(0)}, offset(10)}}));
  cluster_.write("in", numbered(19, 20));
  ASSERT_TRUE(commits());
  EXPECT_TRUE(b_.has_warned("a changelog was cut during the restore"));
  EXPECT_EQ(cluster_.read_table("out").at("k19"), "2");
}

TEST_F(StreamsRules, AResultThatIsTooLargeBecomesADeadLetterOfItsSourceRecord) {
  create({"in", "dead"});
  cluster_.create("out", 1, {{"max.message.bytes", "1000"}});
  cluster_.write("in", {{"a", "small"}, {"b", text(2'000, 'x')}, {"c", "small"}});
  application_options options = cluster_.options({{"errors.dead.letter.queue.topic.name", "dead"}});
  options.on_write_error = on_error::dead_letter;
  start_with(a_, copy(), options);
  ASSERT_TRUE(commits());
  EXPECT_THAT(keys_in("out"), ElementsAre("a", "c"));
  const std::vector<text_record> dead = cluster_.read("dead");
  ASSERT_EQ(dead.size(), 1);
  EXPECT_EQ(dead[0].key, "b");
  EXPECT_EQ(dead[0].headers.at("__streams.errors.topic"), "in");
  EXPECT_EQ(dead[0].headers.at("__streams.errors.offset"), "1");
}

TEST_F(StreamsRules, ADeadLetterThatIsRefusedStopsTheApplicationBeforeItsCommit) {
  create({"in"});
  for (const char* topic : {"out", "dead"}) cluster_.create(topic, 1, {{"max.message.bytes", "1000"}});
  cluster_.write("in", {{"b", text(2'000, 'x')}});
  application_options options = cluster_.options({{"errors.dead.letter.queue.topic.name", "dead"}});
  options.on_write_error = on_error::dead_letter;
  start_with(a_, copy(), options);
  EXPECT_THAT(failure_of(a_), HasSubstr("the dead-letter topic dead refuses a record"));
  EXPECT_EQ(cluster_.committed("in"), 0);
}

/// The broker names the bad records of an uncompressed batch, but refuses a compressed one as a whole.
TEST_F(StreamsRules, OnlyRecordsWithImpossibleTimesAreSkippedAndNotTheirBatch) {
  create({"in", "out"});
  std::int64_t offset = 0;
  for (const char* codec : {"none", "lz4"}) {
    const std::int64_t now = cluster_.wall_ms();
    const auto at = [](std::int64_t ms) { return std::to_string(ms); };
    const auto key = [&](const char* name) { return fmt::format("{}-{}", codec, name); };
    cluster_.write("in", {{key("a"), at(now)},
                          {key("tomorrow"), at(now + 86'400'000)},
                          {key("microseconds"), at(now * 1'000)},
                          {key("b"), at(now)}});
    application_options options = cluster_.options({{"compression.type", codec}});
    std::vector<std::pair<failed_step, std::int64_t>> failed;
    options.on_read_error = options.on_write_error = [&](const failed_record& record) {
      failed.emplace_back(record.at, record.offset.value() - offset);
      return on_error::skip;
    };
    start_with(a_, count(timed_by_value()), options);
    ASSERT_TRUE(commits());
    EXPECT_EQ(cluster_.close(a_), "");
    EXPECT_THAT(failed, ElementsAre(Pair(failed_step::read, 2), Pair(failed_step::write, 1))) << codec;
    offset += 4;
  }
  EXPECT_THAT(keys_in("out"), ElementsAre("none-a", "none-b", "lz4-a", "lz4-b"));
}

TEST_F(StreamsRules, AGlobalTableSendsUnreadableRecordsToTheDeadLetterTopic) {
  create({"in", "out", "table", "dead"});
  cluster_.write("table", {{"bad", "no number"}, {"k", text("\0\0\0\0\0\0\0\7", 8)}});
  builder flow;
  flow.stream<text, text>("in")
      .join(
          flow.global_table<text, std::int64_t>("table"), [](const text& key, const text&) { return key; },
          [](const text&, std::int64_t row) { return std::to_string(row); })
      .to("out");
  start(a_, flow,
        {{"errors.dead.letter.queue.topic.name", "dead"},
         {"deserialization.exception.handler", "org.apache.kafka.streams.errors.LogAndContinueExceptionHandler"}});
  cluster_.write("in", {{"k", "?"}});
  ASSERT_TRUE(commits());
  EXPECT_THAT(cluster_.read_table("out"), ElementsAre(Pair("k", "7")));
  EXPECT_THAT(keys_in("dead"), ElementsAre("bad"));
  EXPECT_EQ(cluster_.close(a_), "");
}

TEST_F(StreamsRules, AddedPartitionsAreReadWithoutStateAndStopAnApplicationWithState) {
  create({"in", "out"}, 2);
  const client::properties watchful{{"metadata.max.age.ms", "1000"}};
  start(a_, copy(), watchful);
  cluster_.get(cluster_.admin().create_partitions({{"in", {.total = 3}}}));
  cluster_.write("in", numbered(0, 20));
  ASSERT_TRUE(commits());
  EXPECT_EQ(a_.app().metrics().tasks.size(), 3);
  EXPECT_EQ(cluster_.close(a_), "");
  start(a_, count(), watchful);
  cluster_.get(cluster_.admin().create_partitions({{"in", {.total = 4}}}));
  EXPECT_THAT(failure_of(a_), HasSubstr("app-s-changelog has 3 partitions and the application needs 4"));
}

TEST_F(StreamsRules, InputThatWasDeletedUnreadIsReported) {
  create({"in", "out"});
  start(a_, copy());
  cluster_.write("in", numbered(0, 2));
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(a_), "");
  cluster_.write("in", numbered(2, 6));
  cluster_.get(cluster_.admin().delete_records({{{"in", partition_id(0)}, offset(5)}}));
  start(a_, copy(), {{"consumer.auto.offset.reset", "none"}});
  EXPECT_THAT(failure_of(a_), HasSubstr("the records from offset 2 on were deleted unread"));
  start(b_, copy());
  ASSERT_TRUE(commits());
  EXPECT_TRUE(b_.has_warned("deleted unread"));
  EXPECT_THAT(keys_in("out"), ElementsAre("k0", "k1", "k5"));
}

TEST_F(StreamsRules, CloseGivesUpAtItsDeadlineWhenTheBrokersAreGone) {
  create({"in", "out"});
  start(a_, count(), {{"commit.interval.ms", "30000"}});
  cluster_.write("in", numbered(0, 5));
  cluster_.live(1s);
  world_.net().isolate(a_.host());
  static_cast<void>(a_.app().close(1s));
  cluster_.live(1'200ms);
  ASSERT_TRUE(a_.has_ended());
  EXPECT_THAT(a_.failure(), HasSubstr("before the deadline of close"));
}

TEST_F(StreamsRules, MetricsCountRecordsAndShowTasksAndStores) {
  create({"in", "out"});
  cluster_.write("in", {{"a", "v"}, {"b", "v"}, {"c", std::nullopt}});
  start(a_, count());
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(a_), "");
  start(b_, count());
  cluster_.write("in", {{"a", "v"}, {"c", std::nullopt}});
  cluster_.live(3s);
  const application_metrics now = b_.app().metrics();
  EXPECT_EQ(now.records.restored, 2);
  EXPECT_EQ(now.records.processed, 2);
  EXPECT_EQ(now.records.dropped, 1);
  EXPECT_EQ(now.records.written, 1);
  EXPECT_EQ(now.lag(), 0);
  const text page = now.to_prometheus();
  EXPECT_THAT(page, HasSubstr("moldau_streams_records_processed_total{application=\"app\"} 2\n"));
  EXPECT_THAT(page, HasSubstr("moldau_streams_store_rows{application=\"app\",task=\"0_0\",store=\"s\"} 2\n"));
  EXPECT_THAT(page, HasSubstr("moldau_streams_state{application=\"app\",state=\"running\"} 1\n"));
  EXPECT_EQ(cluster_.close(b_), "");
}

TEST_F(StreamsRules, EachOperatorKeepsItsOwnTimeWhenItsTaskMoves) {
  create({"in", "out"});
  builder flow({.watermarks = false});
  flow.stream<text, text>("in", timed_by_value())
      .filter([](const text& key, const text&) { return key != "filtered"; })
      .group_by_key()
      .windowed(tumbling(100ms).grace(0s))
      .count()
      .suppress(until_window_closes())
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t count) {
        return std::pair(fmt::format("{}={}", of.start_ms, count), of.key);
      })
      .to("out");
  start(a_, flow);
  cluster_.write("in", {{"k", "1000"}, {"k", "1010"}, {"k", "9000"}, {"filtered", "50000"}});
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.close(a_), "");
  // The first is late. The second is behind the task's time, but its window is open.
  cluster_.write("in", {{"k", "1020"}, {"k", "9010"}, {"k", "60000"}});
  start(b_, flow);
  ASSERT_TRUE(commits());
  EXPECT_THAT(keys_in("out"), ElementsAre("1000=2", "9000=2"));
}

TEST_F(StreamsRules, ARepartitionTopicTakesTimesInTheFuture) {
  create({"in"});
  cluster_.create("out", 1, {{"message.timestamp.after.max.ms", std::to_string(INT64_MAX)}});
  builder flow({.refuse_future_times = false});
  flow.stream<text, text>("in", timed_by_value()).repartition("moved").to("out");
  cluster_.write("in", {{"tomorrow", std::to_string(cluster_.wall_ms() + 86'400'000)}});
  start(a_, flow);
  ASSERT_TRUE(commits());
  ASSERT_TRUE(commits("app-moved-repartition"));
  EXPECT_THAT(keys_in("out"), ElementsAre("tomorrow"));
}

TEST_F(StreamsRules, AGlobalTableWhoseTopicIsCreatedAgainStopsTheApplication) {
  create({"in", "out", "table"});
  builder flow;
  flow.stream<text, text>("in")
      .join(
          flow.global_table<text, text>("table"), [](const text& key, const text&) { return key; },
          [](const text&, const text& row) { return row; })
      .to("out");
  // The new topic is longer than the old one, and then empty.
  cluster_.write("table", numbered(0, 2));
  for (const int rows : {5, 0}) {
    start(a_, flow);
    cluster_.live(1s);
    a_.host().pause(2s);
    cluster_.get(cluster_.admin().delete_topics({"table"}));
    create({"table"});
    cluster_.write("table", numbered(0, rows));
    EXPECT_THAT(failure_of(a_), HasSubstr("table-0 was created again")) << rows;
  }
}

TEST_F(StreamsRules, ACommitWithMoreChangesThanMayBeInFlightWritesThemAll) {
  constexpr std::int64_t rows = 66'000;
  class filler final : public record_processor<text, text> {
    void on_record(const record<text, text>&) override {
      auto into = store<text, text>("s");
      for (std::int64_t i = 0; i < rows; ++i) into.put(std::to_string(i), "");
    }
  };
  create({"in"});
  builder flow;
  flow.add_store(make_key_value_store("s"));
  static_cast<void>(flow.stream<text, text>("in").process<filler>({"s"}));
  cluster_.write("in", numbered(0, 1));
  start(a_, flow);
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.ends("app-s-changelog").begin()->second, offset(rows));
}

}  // namespace
}  // namespace moldau::streams
