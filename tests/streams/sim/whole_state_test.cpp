#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/values/streams_commit_notes.hpp"
#include "tests/streams/sim/batch_step.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Stores stay whole through resets, retention and changes of the program, or the application says that they aren't.
namespace moldau::streams {
namespace {
namespace whole_state {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using text = std::string;
using number = std::int64_t;

text number_text(const number& value) {
  return std::to_string(value);
}

stream<text, number> read_numbers(builder& flow, const text& topic) {
  return flow.stream<text, text>(topic).map_values([](const text& value) { return number{std::stol(value)}; });
}

/// Copies "in" to "out", and counts it in each of the stores behind a repartition topic.
builder copying(const std::vector<text>& stores = {}) {
  builder flow;
  const auto in = flow.stream<text, text>("in");
  in.to("out");
  for (const text& name : stores)
    static_cast<void>(in.group_by([](const text& value) { return value; }).count({.name = name}));
  return flow;
}

void send_final_counts(const stream<text, text>& records) {
  records.group_by([](const text&) { return text("all"); })
      .windowed(tumbling(10s).grace(0s))
      .emit_on_close()
      .count({.name = "s"})
      .to_stream()
      .map_values(number_text)
      .to("out");
}

builder counting_windows() {
  builder flow;
  flow.use_watermarks(1s);
  send_final_counts(flow.stream<text, text>("in"));
  return flow;
}

class WholeState : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "other", "out"}) cluster_.create(topic, 1, {{"retention.ms", "-1"}});
  }
  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(20);
  }

  void write_at(const std::vector<number>& seconds, const text& topic = "in") {
    for (const number each : seconds) cluster_.write(topic, {{"k", number_text(each), start_ms_ + (each * 1'000)}});
  }
  /// Returns the failure, if any.
  text run(const builder& flow, client::properties properties = {}) {
    a_.start(flow, cluster_.options(std::move(properties)));
    cluster_.live(15s);
    return cluster_.close(a_);
  }
  /// As `moldau group reset` does.
  void add_note(const text& note) {
    auto commits = cluster_.get(cluster_.admin().group_offsets("app"));
    for (auto& [partition, commit] : commits) commit.metadata += note;
    cluster_.get(cluster_.admin().alter_group_offsets("app", commits));
  }
  std::vector<text> results() {
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) out.push_back(each.value.value_or("null"));
    return out;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
  number start_ms_ = (cluster_.wall_ms() / 10'000 * 10'000) - 1'000'000;
};

TEST_F(WholeState, SettingTheTimeBackReopensOnlyLaterWindowsWithTheirRows) {
  write_at({0, 11, 12, 4'000});
  ASSERT_EQ(run(counting_windows(), {{"repartition.purge.interval.ms", "600000"}}), "");
  // The last watermarks from the future count as unread.
  auto commits = cluster_.get(cluster_.admin().group_offsets("app"));
  offset& position = commits.at({"app-s-repartition", partition_id(0)}).offset;
  position = offset(position.value() - 2);
  cluster_.get(cluster_.admin().alter_group_offsets("app", commits));
  add_note(text(values::stream_time_note) + number_text(start_ms_ + 12'000));
  write_at({13, 20});
  ASSERT_EQ(run(counting_windows()), "");
  EXPECT_TRUE(a_.has_warned("closed windows of store s reopen"));
  ASSERT_EQ(run(counting_windows()), "");
  EXPECT_THAT(results(), ElementsAre("1", "2", "3"));
}

TEST_F(WholeState, OpenWindowsOfOldEventTimesOutlastTheChangelogsRetention) {
  start_ms_ = 0;
  write_at({1, 2});
  ASSERT_EQ(run(counting_windows()), "");
  cluster_.live(6min);
  a_.replace_disk();
  cluster_.configure("out", "retention.ms", "3600000");
  write_at({10});
  ASSERT_EQ(run(counting_windows()), "");
  ASSERT_THAT(results(), ElementsAre("2"));
  EXPECT_EQ(cluster_.read("out").front().timestamp_ms, 2'000);
  EXPECT_TRUE(a_.has_warned("the results in out have timestamps from"));
}

TEST_F(WholeState, AShortRunWarnsOfTimestampsInSeconds) {
  cluster_.configure("out", "retention.ms", "3600000");
  cluster_.write("in", {{"k", "v", 1'700'000'000}});
  bool has_record = false;
  builder flow;
  flow.stream<text, text>("in").peek([&](const text&) { has_record = true; }).to("out");
  a_.start(flow, cluster_.options());
  ASSERT_TRUE(world_.run_until([&] { return has_record; }));
  ASSERT_FALSE(a_.has_warned("look like seconds"));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_TRUE(a_.has_warned("look like seconds"));
}

TEST_F(WholeState, WatermarksPassALimitOnOldTimestamps) {
  EXPECT_EQ(run(counting_windows(), {{"topic.message.timestamp.before.max.ms", "60000"}}), "");
}

TEST_F(WholeState, OnlyANewStoreBehindCommittedOffsetsGetsAWarning) {
  write_at({1});
  ASSERT_EQ(run(copying({"first"})), "");
  ASSERT_EQ(run(copying({"first", "second"})), "");
  EXPECT_TRUE(a_.has_warned("store second is new, and lacks the records of in"));
  EXPECT_FALSE(a_.has_warned("store first"));
}

TEST_F(WholeState, AStoreWhoseDefaultNameHasChangedIsRefusedUntilItGetsAName) {
  const auto joining = [](bool has_filter, const text& store) {
    builder flow;
    const auto in = flow.stream<text, text>("in");
    const auto left = has_filter ? in.filter([](const text&) { return true; }) : in;
    left.join(in, std::plus<text>(), within(1s).grace(0s), {.store = store}).to("out");
    return flow;
  };
  write_at({1});
  ASSERT_EQ(run(joining(false, "")), "");
  EXPECT_THAT(run(joining(true, "")), HasSubstr("had no name of its own"));
  EXPECT_EQ(run(joining(false, "")), "");
  EXPECT_EQ(run(joining(true, "pairs")), "");
  EXPECT_TRUE(a_.has_warned("is new, and lacks the records of in"));
}

TEST_F(WholeState, ARestoreFromAChangelogWithoutItsStartGetsAWarning) {
  write_at({1});
  ASSERT_EQ(run(copying({"s"})), "");
  cluster_.configure("app-s-changelog", "cleanup.policy", "delete");
  cluster_.get(cluster_.admin().delete_records(cluster_.ends("app-s-changelog")));
  a_.replace_disk();
  ASSERT_EQ(run(copying({"s"})), "");
  EXPECT_TRUE(a_.has_warned("store s may lack rows"));
}

TEST_F(WholeState, AnAcceptedLossCountsOnce) {
  write_at({1});
  ASSERT_EQ(run(copying({"s"})), "");
  for (int round = 0; round < 2; ++round) {
    cluster_.get(cluster_.admin().delete_topics({"app-s-changelog"}));
    EXPECT_THAT(run(copying({"s"})), HasSubstr("--to +0 --accept-state-loss --execute"));
    add_note(text(values::state_loss_note));
    write_at({2});
    EXPECT_EQ(run(copying({"s"})), "");
  }
}

TEST_F(WholeState, UnreadRecordsOfAnAggregateAreNeededOnlyIfAnotherTakesItsPlace) {
  write_at({1});
  ASSERT_EQ(run(copying({"s"})), "");
  write_at({2}, "app-s-repartition");
  EXPECT_THAT(run(copying({"renamed"})), HasSubstr("left unread records"));
  write_at({3});
  EXPECT_EQ(run(copying()), "");
  EXPECT_THAT(results(), ElementsAre("1", "3"));
}

TEST_F(WholeState, ARollingDeployAddsABatchStepWhileRecordsWait) {
  const auto batching = [](bool has_second) {
    builder flow;
    const auto first = batch_step::add(read_numbers(flow, "in"), "first", 1h);
    (has_second ? batch_step::add(first, "second", 1h) : first).map_values(number_text).to("out");
    return flow;
  };
  write_at({1});
  b_.start(batching(false), cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  a_.start(batching(true), cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return a_.has_warned("tasks wait until"); }));
  ASSERT_EQ(cluster_.close(b_), "");
  write_at({2});
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_THAT(results(), ElementsAre("1", "2"));
}

TEST_F(WholeState, AnInputThatWentBackFollowsAutoOffsetReset) {
  const auto run_beyond_end = [&](const char* policy) {
    cluster_.get(cluster_.admin().alter_group_offsets("app", {{{"in", partition_id(0)}, {.offset = offset(9)}}}));
    return run(copying(), {{"auto.offset.reset", policy}});
  };
  write_at({1});
  EXPECT_THAT(run_beyond_end("none"), HasSubstr("no longer reaches offset 9"));
  EXPECT_EQ(run_beyond_end("latest"), "");
  EXPECT_THAT(results(), ElementsAre());
  EXPECT_EQ(run_beyond_end("earliest"), "");
  EXPECT_THAT(results(), ElementsAre("1"));
}

using WaitingInputs = WholeState;

TEST_F(WaitingInputs, ATableDoesNotOvertakeABatchEvenWithoutWatermarks) {
  builder flow({.watermarks = false});
  batch_step::add(read_numbers(flow, "in"), "batch", 5s)
      .join(read_numbers(flow, "other").to_table(), std::minus<number>())
      .map_values(number_text)
      .to("out");
  write_at({1, 11, 21});
  write_at({0, 10, 20}, "other");
  ASSERT_EQ(run(flow), "");
  EXPECT_THAT(results(), ElementsAre("1", "1", "1"));
}

TEST_F(WaitingInputs, AStreamDoesNotOvertakeABatchEvenWithoutWatermarks) {
  builder flow({.watermarks = false});
  batch_step::add(read_numbers(flow, "in"), "batch", 5s)
      .join(read_numbers(flow, "other"), std::minus<number>(), within(1s).grace(0s))
      .map_values(number_text)
      .to("out");
  write_at({1, 11, 21});
  write_at({0, 10, 20}, "other");
  ASSERT_EQ(run(flow), "");
  EXPECT_THAT(results(), ElementsAre("1", "1", "1"));
}

TEST_F(WaitingInputs, WatermarksPassAForeignKeyJoin) {
  builder flow;
  flow.use_watermarks(2s);
  send_final_counts(flow.table<text, text>("in")
                        .join(
                            flow.table<text, text>("other"), [](const text&) { return text("k"); }, std::plus<text>())
                        .to_stream());
  write_at({0}, "other");
  // The last row has no result.
  cluster_.write("in", {{"a", "v", start_ms_ + 1}, {"b", "v", start_ms_ + 2}, {"c", std::nullopt, start_ms_ + 10'000}});
  ASSERT_EQ(run(flow), "");
  EXPECT_THAT(results(), ElementsAre("2"));
}

TEST_F(WaitingInputs, WindowsBehindAProcessorGoByItsTimestamps) {
  builder flow;
  flow.use_watermarks(2s);
  const processor_supplier retime = detail::supply([](const untyped_record& in, context& here) {
    untyped_record out = in;
    out.timestamp_ms -= 100'000;
    here.forward(out);
  });
  send_final_counts(
      stream<text, text>(add_step(flow.stream<text, text>("in").position(), "KSTREAM-PROCESSOR-", "", retime)));
  for (const number second : {1, 2, 10}) {
    write_at({second});
    ASSERT_EQ(run(flow), "");
  }
  EXPECT_THAT(results(), ElementsAre("2"));
}

}  // namespace whole_state
}  // namespace
}  // namespace moldau::streams
