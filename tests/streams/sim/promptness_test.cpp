// With no option, a result comes within a second, and a replay keeps its order.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "moldau/streams/record_processor.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace promptness {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using text = std::string;

text own_value(const text& value) {
  return value;
}

/// The parameter is the number of instances.
class Promptness : public ::testing::TestWithParam<int> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "rows"}) cluster_.create(topic, 3);
    cluster_.create("out", 1);
  }
  stream<text, text> by_value() { return flow_.stream<text, text>("in").select_key(own_value); }
  void start() {
    for (int i = 0; i < GetParam(); ++i) cluster_.add_instance().start(flow_, cluster_.default_options());
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_settled(0); }));
  }
  /// The time until a reader sees one more result.
  std::int64_t await_result_ms() {
    const std::size_t before = results_;
    const std::int64_t start_ms = cluster_.wall_ms();
    while (results_ == before && cluster_.wall_ms() - start_ms < 20'000) {
      cluster_.live(50ms);
      const auto stable = cluster_.get(cluster_.admin().list_offsets(
          {{{"out", partition_id(0)}, client::offset_spec::latest()}}, client::isolation::read_committed));
      results_ = static_cast<std::size_t>(stable.begin()->second.value().offset.value());
    }
    return cluster_.wall_ms() - start_ms;
  }
  /// Someone types a record now and then: while the partitions are idle, and before they are.
  void expect_prompt_results() {
    start();
    cluster_.live(20s);
    std::int32_t partition = 0;
    for (const auto pause : {12'130ms, 1'070ms, 4'010ms}) {
      cluster_.send("in", {"", "k"}, partition_id(partition++));
      EXPECT_LE(await_result_ms(), 1'000) << "in partition " << partition - 1;
      cluster_.live(pause);
    }
  }
  std::vector<text> results() {
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) out.push_back(each.value.value_or("null"));
    return out;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  builder flow_;
  std::size_t results_ = 0;
};

TEST_P(Promptness, AnOrderedAggregateAnswersWithinASecond) {
  by_value().group_by_key().reduce(std::plus<text>()).to_stream().to("out");
  expect_prompt_results();
  EXPECT_THAT(results(), ElementsAre("k", "kk", "kkk"));
}

TEST_P(Promptness, AJoinWithATableAnswersWithinASecond) {
  cluster_.write("rows", {{"k", "-row"}});
  by_value().join(flow_.table<text, text>("rows"), std::plus<text>()).to("out");
  expect_prompt_results();
  EXPECT_THAT(results(), ElementsAre("k-row", "k-row", "k-row"));
}

TEST_P(Promptness, AStepBehindAProcessorThatKeepsItsTimesAnswersWithinASecond) {
  class forwarder final : public record_processor<text, text> {
    void on_record(const record<text, text>& in) override { forward("all", in.value); }
  };
  flow_.stream<text, text>("in").process<forwarder>({}).group_by_key().reduce(std::plus<text>()).to_stream().to("out");
  expect_prompt_results();
}

TEST_P(Promptness, TheWallClockClosesAWindowWithinTwoSeconds) {
  flow_.close_windows_by_wall_clock(0s);
  const auto counts = by_value().group_by_key().windowed(sessions(3s).grace(0s)).emit_on_close().count();
  counts.to_stream().map([](const session<text>& of, std::int64_t) { return std::pair(of.key, of.key); }).to("out");
  start();
  cluster_.live(20s);
  cluster_.send("in", {"", "k"});
  EXPECT_THAT(await_result_ms(), ::testing::AllOf(::testing::Ge(3'000), ::testing::Le(5'000)));
}

TEST_P(Promptness, AReplayThatPausesBetweenItsPartitionsKeepsItsOrder) {
  by_value().repartition().to("out");
  start();
  cluster_.live(20s);
  const std::int64_t old_ms = cluster_.wall_ms() - 3'600'000;
  for (std::int32_t partition = 0; partition < 3; ++partition) {
    for (int i = 0; i < 20; ++i) cluster_.send("in", {"", "k", old_ms + (3 * i) + partition}, partition_id(partition));
    cluster_.live(3s);
  }
  cluster_.live(20s);
  const std::vector<text_record> written = cluster_.read("out");
  EXPECT_EQ(written.size(), 60);
  EXPECT_TRUE(std::ranges::is_sorted(written, {}, &text_record::timestamp_ms));
}

TEST_P(Promptness, ABacklogThatIsCompleteAtTheStartDoesNotWaitForTheIdleTime) {
  by_value().group_by_key().reduce(std::plus<text>()).to_stream().to("out");
  cluster_.send("in", {"", "k", cluster_.wall_ms() - 3'600'000});
  cluster_.flush();
  start();
  EXPECT_LE(await_result_ms(), 3'000);
}

INSTANTIATE_TEST_SUITE_P(Instances, Promptness, ::testing::Values(1, 2));

}  // namespace promptness
}  // namespace
}  // namespace moldau::streams
