// A processor sees one partition. The application says so where that may surprise.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "moldau/streams/record_processor.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace processor_reports {

using namespace std::chrono_literals;
using text = std::string;

constexpr const char* shared_keys = "store seen has equal keys in several tasks";
constexpr const char* stopped_timers = "timers of store seen stand still";

/// Forwards the first record with each value.
class first_only final : public record_processor<text, text> {
  void init() override {
    seen_ = store<text, text>("seen");
    every(5s, time_kind::stream, [](std::int64_t) {});
  }
  void on_record(const record<text, text>& in) override {
    if (!seen_.get(in.value)) forward(in.key, in.value);
    seen_.put(in.value, "");
    seen_.put("a row of each task", "");
  }

  store_view<text, text> seen_;
};

class ProcessorReports : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out"}) cluster_.create(topic, 2);
    flow_.add_store(make_key_value_store("seen"));
  }
  void send_to_both_partitions(int values) {
    for (int i = 0; i < 2 * values; ++i) cluster_.send("in", {"", std::to_string(i / 2)}, partition_id(i % 2));
    cluster_.flush();
  }
  void run(const stream<text, text>& input) {
    input.process<first_only>({"seen"}).to("out");
    app_.start(flow_, cluster_.exactly_once_options());
    cluster_.live(90s);
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& app_ = cluster_.add_instance();
  builder flow_;
};

TEST_F(ProcessorReports, NameAStoreWhoseKeysAreInTwoTasks) {
  send_to_both_partitions(5);
  run(flow_.stream<text, text>("in"));
  EXPECT_TRUE(app_.has_warned(shared_keys));
}

TEST_F(ProcessorReports, NameSuchAStoreInALongBacklog) {
  send_to_both_partitions(3'000);
  run(flow_.stream<text, text>("in"));
  EXPECT_TRUE(app_.has_warned(shared_keys));
}

TEST_F(ProcessorReports, HaveARemedyForSuchAStore) {
  send_to_both_partitions(5);
  run(flow_.stream<text, text>("in").select_key([](const text& value) { return value; }).repartition());
  EXPECT_EQ(cluster_.read("out").size(), 5);
  EXPECT_FALSE(app_.has_warned(shared_keys));
}

TEST_F(ProcessorReports, NameTheTimersOfAQuietPartition) {
  send_to_both_partitions(1);
  run(flow_.stream<text, text>("in"));
  EXPECT_TRUE(app_.has_warned(stopped_timers));
}

TEST_F(ProcessorReports, BlameTheClockThatIsAhead) {
  run(flow_.stream<text, text>("in").repartition());
  for (int second = 0; second < 200; ++second) {
    cluster_.send("in", {"right", "1"}, partition_id(0));
    cluster_.send("in", {"ahead", "2", cluster_.wall_ms() + 600'000}, partition_id(1));
    cluster_.live(1s);
  }
  EXPECT_TRUE(app_.has_warned("s ahead of this machine's clock, so task"));
  EXPECT_FALSE(app_.has_warned("slow clock"));
}

TEST_F(ProcessorReports, LeaveOutTimersThatTheWallClockMoves) {
  flow_.close_windows_by_wall_clock(5s);
  send_to_both_partitions(1);
  run(flow_.stream<text, text>("in"));
  EXPECT_FALSE(app_.has_warned(stopped_timers));
}

}  // namespace processor_reports
}  // namespace
}  // namespace moldau::streams
