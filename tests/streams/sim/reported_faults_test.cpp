#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

#include "moldau/streams/queries.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Cases from Kafka Streams' bug reports and from common configurations, in whole applications with each guarantee.
namespace moldau::streams {
namespace {
namespace reported_faults {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using text = std::string;

template <typename Key>
void write_counts(const table<Key, std::int64_t>& counts, const text& topic) {
  counts.to_stream()
      .map([](const auto& of, const std::int64_t& count) {
        return std::pair(of.key + "@" + std::to_string(of.start_ms), std::to_string(count));
      })
      .to(topic);
}

/// The long retention keeps closed windows in the store, where a new owner could find them.
template <typename Windows>
void add_final_counts(const grouped_stream<text, text>& in, Windows windows, const text& topic,
                      std::optional<std::int64_t> retention_ms = 10'000) {
  write_counts(in.windowed(windows).emit_on_close().count({.name = topic, .retention_ms = retention_ms}), topic);
}

/// Every operator that waits for the end of a grace period, with the retention that follows from it.
builder final_results_with(std::chrono::milliseconds grace) {
  builder flow({.watermarks = false});
  const auto records = flow.stream<text, text>("in");
  const auto in = records.group_by_key();
  add_final_counts(in, tumbling(10ms).grace(grace), "tumbling", std::nullopt);
  add_final_counts(in, hopping(10ms, 5ms).grace(grace), "hopping", std::nullopt);
  add_final_counts(in, sliding(10ms).grace(grace), "sliding", std::nullopt);
  add_final_counts(in, sessions(5ms).grace(grace), "sessions", std::nullopt);
  write_counts(in.windowed(tumbling(10ms).grace(grace)).count().suppress(until_window_closes()), "suppressed");
  const auto count_one = [](std::int64_t& sum, const text&) { ++sum; };
  write_counts(in.cogroup<std::int64_t>(count_one)
                   .windowed(tumbling(10ms).grace(grace))
                   .aggregate(0)
                   .suppress(until_window_closes()),
               "cogroup");
  records
      .outer_join(
          flow.stream<text, text>("other"), [](const text* left, const text*) { return *left; },
          within(10ms).grace(grace))
      .to("joined");
  return flow;
}

/// So many windows in one task, all with their results in "out".
builder many_windows(int count) {
  builder flow({.watermarks = false});
  const auto in = flow.stream<text, text>("in").group_by_key();
  for (int i = 0; i < count; ++i) {
    write_counts(in.windowed(tumbling(10ms).grace(0s)).emit_on_close().count({.logged = false, .retention_ms = 10'000}),
                 "out");
  }
  return flow;
}

builder counts_as_text() {
  builder flow;
  flow.stream<text, text>("in")
      .group_by_key()
      .count({.name = "counts"})
      .to_stream()
      .map_values([](std::int64_t count) { return std::to_string(count); })
      .to("out");
  return flow;
}

/// Where a task's state comes from after a restart.
enum class state_source : std::uint8_t { disk, changelog, standby };

class ReportedFaults : public ::testing::TestWithParam<const char*> {
 protected:
  void create(std::initializer_list<const char*> topics) {
    for (const char* each : topics) cluster_.create(each, 1);
  }
  [[nodiscard]] application_options options(client::properties more = {}) const {
    more.insert({"processing.guarantee", GetParam()});
    return cluster_.options(std::move(more));
  }
  void start(simulated_instance& on, const builder& flow, application_options with) {
    on.start(flow, std::move(with));
    ASSERT_TRUE(cluster_.await([&] { return on.is(application_state::running) || on.has_ended(); }));
  }
  [[nodiscard]] bool commits(const text& topic = "in") {
    return cluster_.await([&] { return cluster_.is_committed(topic); }, 30s);
  }
  /// As "key=value".
  [[nodiscard]] std::vector<text> read(const text& topic) {
    std::vector<text> out;
    for (const text_record& each : cluster_.read(topic)) out.push_back(each.key + "=" + each.value.value_or("null"));
    return out;
  }

  void expect_each_final_result_once(std::chrono::milliseconds grace_before, std::chrono::milliseconds grace_after,
                                     state_source source) {
    create({"in", "other", "tumbling", "hopping", "sliding", "sessions", "suppressed", "cogroup", "joined"});
    const std::int64_t zero_ms = cluster_.wall_ms() / 10 * 10 - 10'000;
    const client::properties one_standby{{"num.standby.replicas", "1"}, {"acceptable.recovery.lag", "0"}};
    start(a_, final_results_with(grace_before), options(one_standby));
    cluster_.write("in", {{"a", "first", zero_ms + 1}, {"b", "second", zero_ms + 51}});
    ASSERT_TRUE(commits());
    if (source == state_source::standby) {
      start(b_, final_results_with(grace_after), options(one_standby));
      ASSERT_TRUE(cluster_.await([&] { return cluster_.is_settled(1); }));
      ASSERT_EQ(b_.app().metrics().standbys.size(), 1);
    }
    ASSERT_EQ(cluster_.close(a_), "");
    if (source == state_source::changelog) a_.replace_disk();
    if (source != state_source::standby) start(a_, final_results_with(grace_after), options());
    // One of the two grace periods has closed the late record's windows.
    cluster_.write("in", {{"a", "late", zero_ms + 2}, {"c", "last", zero_ms + 5'000}});
    ASSERT_TRUE(commits());

    const auto once = [&](const text& key, std::int64_t ms) { return key + "@" + std::to_string(zero_ms + ms) + "=1"; };
    for (const char* topic : {"tumbling", "suppressed", "cogroup"}) {
      EXPECT_THAT(read(topic), ElementsAre(once("a", 0), once("b", 50))) << topic;
    }
    EXPECT_THAT(read("hopping"), ElementsAre(once("a", -5), once("a", 0), once("b", 45), once("b", 50)));
    EXPECT_THAT(read("sliding"), ElementsAre(once("a", -9), once("b", 41)));
    EXPECT_THAT(read("sessions"), ElementsAre(once("a", 1), once("b", 51)));
    EXPECT_THAT(read("joined"), ::testing::UnorderedElementsAre("a=first", "b=second", "a=late"));
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
};

TEST_P(ReportedFaults, APromotedStandbySendsEachFinalResultOnce) {
  create({"in", "tumbling", "sessions"});
  builder flow;
  const auto in = flow.stream<text, text>("in").group_by_key();
  add_final_counts(in, tumbling(10ms).grace(0s), "tumbling");
  add_final_counts(in, sessions(5ms).grace(0s), "sessions");
  const client::properties one_standby{{"num.standby.replicas", "1"}, {"acceptable.recovery.lag", "0"}};
  start(a_, flow, options(one_standby));
  start(b_, flow, options(one_standby));
  const std::int64_t zero_ms = cluster_.wall_ms() / 10 * 10 - 1'000;
  const auto at = [&](const text& key, std::int64_t ms) { return text_record{key, "v", zero_ms + ms}; };
  const auto final = [&](const text& key, std::int64_t ms, int count) {
    return key + "@" + std::to_string(zero_ms + ms) + "=" + std::to_string(count);
  };
  cluster_.write("in", {at("a", 1), at("a", 2), at("b", 21), at("c", 22)});
  ASSERT_TRUE(commits());
  cluster_.live(2s);
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_settled(1); }));
  ASSERT_EQ(b_.app().metrics().standbys.size(), 1);
  const auto promotions = b_.app().metrics().promotions;

  a_.kill();
  // A late record, one for an open window, and one that closes all.
  cluster_.write("in", {at("a", 3), at("b", 23), at("d", 500)});
  ASSERT_TRUE(commits());
  EXPECT_EQ(b_.app().metrics().promotions, promotions + 1);
  EXPECT_THAT(read("tumbling"), ElementsAre(final("a", 0, 2), final("b", 20, 2), final("c", 20, 1)));
  EXPECT_THAT(read("sessions"), ElementsAre(final("a", 1, 2), final("c", 22, 1), final("b", 21, 2)));
}

TEST_P(ReportedFaults, AShorterGraceLosesNoFinalResultAfterARestart) {
  expect_each_final_result_once(100ms, 0ms, state_source::disk);
}

TEST_P(ReportedFaults, AShorterGraceLosesNoFinalResultAfterARestore) {
  expect_each_final_result_once(100ms, 0ms, state_source::changelog);
}

TEST_P(ReportedFaults, AShorterGraceLosesNoFinalResultOnAStandby) {
  expect_each_final_result_once(100ms, 0ms, state_source::standby);
}

TEST_P(ReportedFaults, ALongerGraceRepeatsNoFinalResultAfterARestart) {
  expect_each_final_result_once(0ms, 1s, state_source::disk);
}

TEST_P(ReportedFaults, ALongerGraceRepeatsNoFinalResultAfterARestore) {
  expect_each_final_result_once(0ms, 1s, state_source::changelog);
}

TEST_P(ReportedFaults, ALongerGraceRepeatsNoFinalResultOnAStandby) {
  expect_each_final_result_once(0ms, 1s, state_source::standby);
}

TEST_P(ReportedFaults, FourHundredWindowsOfOneTaskStayClosedAfterARestart) {
  create({"in", "out"});
  const builder flow = many_windows(400);
  const std::int64_t zero_ms = cluster_.wall_ms() / 10 * 10 - 1'000;
  start(a_, flow, options());
  cluster_.write("in", {{"a", "v", zero_ms + 1}, {"b", "v", zero_ms + 51}});
  ASSERT_TRUE(commits());
  ASSERT_EQ(cluster_.close(a_), "");
  start(a_, flow, options());
  cluster_.write("in", {{"a", "v", zero_ms + 2}, {"b", "v", zero_ms + 52}});
  ASSERT_TRUE(commits());
  EXPECT_EQ(read("out").size(), 400);
  EXPECT_FALSE(a_.has_warned("don't fit"));
}

TEST_P(ReportedFaults, ATaskWithMoreWindowsThanACommitHoldsStopsWithoutACommit) {
  create({"in", "out"});
  start(a_, many_windows(600), options());
  cluster_.write("in", {{"a", "v"}});
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }, 30s));
  EXPECT_THAT(a_.failure(), HasSubstr("task 0_0 failed: it has 600 windows"));
  EXPECT_FALSE(cluster_.is_committed("in"));
}

TEST_P(ReportedFaults, ARefusedUpdateOfARegroupedTableIsNeverSkipped) {
  create({"in", "out"});
  builder flow;
  flow.table<text, text>("in")
      .group_by([](const text& row) { return std::pair(text("all"), row); })
      .count({.name = "rows"})
      .to_stream()
      .to("out");
  application_options with = options();
  with.on_write_error = on_error::skip;
  start(a_, flow, std::move(with));
  cluster_.configure("app-rows-repartition", "max.message.bytes", "1000");
  cluster_.write("in", {{"a", text(2'000, 'v')}});
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }, 30s));
  EXPECT_THAT(a_.failure(), HasSubstr("refuses an update of a regrouped table"));
  EXPECT_FALSE(cluster_.is_committed("in"));
}

TEST_P(ReportedFaults, AFormerOwnerDoesNotWriteItsCachedResultsWhenItCloses) {
  create({"in", "out"});
  const client::properties cached{{"statestore.cache.max.bytes", "100000"}, {"commit.interval.ms", "4000"}};
  start(a_, counts_as_text(), options(cached));
  cluster_.write("in", {{"hot", "v"}});
  cluster_.live(1s);
  ASSERT_TRUE(read("out").empty());
  a_.host().pause(60s);
  start(b_, counts_as_text(), options(cached));
  cluster_.write("in", {{"hot", "v"}});
  ASSERT_TRUE(commits());
  static_cast<void>(cluster_.close(a_));
  EXPECT_EQ(cluster_.read_table("out"), (std::map<text, text>{{"hot", "2"}}));
}

TEST_P(ReportedFaults, CachedResultsAreWrittenBeforeTheirInputIsCommitted) {
  create({"in", "out"});
  const builder flow = counts_as_text();
  const client::properties cached{{"statestore.cache.max.bytes", "100000"}, {"commit.interval.ms", "2000"}};
  constexpr int rounds = 6;
  for (int round = 1; round <= rounds; ++round) {
    start(a_, flow, options(cached));
    cluster_.write("in", std::vector<text_record>(100, {"hot", "v"}));
    // The next start kills the instance, with or without results in its cache.
    cluster_.live(round * 500ms);
  }
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.read_table("out"), (std::map<text, text>{{"hot", std::to_string(rounds * 100)}}));
  EXPECT_LE(read("out").size(), 2 * rounds);
  EXPECT_FALSE(a_.has_warned("no effect"));
}

TEST_P(ReportedFaults, AnEmptyStateDirIsAcceptedWithAWarning) {
  create({"in", "out"});
  builder flow;
  flow.stream<text, text>("in").to("out");
  start(a_, flow, options({{"state.dir", ""}}));
  cluster_.write("in", {{"a", "v"}});
  ASSERT_TRUE(commits());
  EXPECT_TRUE(a_.has_warned("state.dir is empty, so the state folder is /app"));
}

TEST_P(ReportedFaults, APatternThatMatchesTheDeadLetterTopicIsRefused) {
  create({"orders-1", "orders-dead", "out"});
  builder flow;
  flow.stream_matching<text, std::int64_t>("orders-.*").to("out");
  application_options with = options({{"errors.dead.letter.queue.topic.name", "orders-dead"}});
  with.on_read_error = on_error::dead_letter;
  cluster_.write("orders-1", {{"k", "no number"}});
  a_.start(flow, std::move(with));
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }, 3s)) << read("orders-dead").size() << " dead letters";
  EXPECT_THAT(a_.failure(), HasSubstr("the dead-letter topic orders-dead matches the pattern orders-.*"));
}

TEST_P(ReportedFaults, RecordsForAMissingTopicDoNotHoldUpTheOthers) {
  create({"in", "out"});
  builder flow;
  flow.stream<text, text>("in").to_topic_of([](const text& value) { return value; });
  application_options with = options({{"max.block.ms", "60000"}});
  with.on_write_error = on_error::skip;
  std::vector<text_record> records(200, {"lost", "missing"});
  records.push_back({"kept", "out"});
  cluster_.write("in", records);
  start(a_, flow, std::move(with));
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("out"), ElementsAre("kept=out"));
}

/// KAFKA-6190 and KAFKA-12951: the topic ends with a transaction marker. KAFKA-8037: it has an unreadable record.
TEST_P(ReportedFaults, AGlobalTableStartsOnATransactionalTopicWithAnUnreadableRecord) {
  create({"in", "table"});
  builder copy;
  copy.stream<text, text>("in").to("table");
  start(a_, copy, options({{"processing.guarantee", "exactly_once_v2"}}));
  cluster_.write("in", {{"k", text(7, '\0') + '\5'}, {"k", "no number"}});
  ASSERT_TRUE(commits());
  ASSERT_EQ(cluster_.close(a_), "");
  builder flow;
  static_cast<void>(flow.global_table<text, std::int64_t>("table", {.name = "s"}));
  application_options with = options();
  with.on_read_error = on_error::skip;
  // From the topic, then from the disk.
  for (int run = 0; run < 2; ++run) {
    start(b_, flow, with);
    EXPECT_EQ(cluster_.get(key_value_reader<text, std::int64_t>::open(b_.app(), "s").value().find("k")), 5);
    ASSERT_EQ(cluster_.close(b_), "");
  }
}

INSTANTIATE_TEST_SUITE_P(, ReportedFaults, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return text(each.param); });

}  // namespace reported_faults
}  // namespace
}  // namespace moldau::streams
