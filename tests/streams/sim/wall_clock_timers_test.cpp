#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <tuple>
#include <utility>

#include "moldau/streams/record_processor.hpp"
#include "moldau/streams/suppress.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// With watermarks, a wall-clock timer doesn't mistake records that wait for silence.
namespace moldau::streams {
namespace {
namespace wall_clock_timers {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using text = std::string;

/// The highest times that the reporter of sensor "a" has got.
struct {
  std::int64_t record_ms = -1;
  std::int64_t timer_ms = -1;
} highest;

class silence_reporter final : public record_processor<text, text> {
 public:
  explicit silence_reporter(std::int64_t silence_ms = 30'000) : silence_ms_(silence_ms) {}

 private:
  void init() override {
    last_ms_ = store<text, std::int64_t>("last");
    every(1s, time_kind::wall_clock, [this](std::int64_t now_ms) {
      if (last_ms_.get("a")) highest.timer_ms = std::max(highest.timer_ms, now_ms);
      last_ms_.for_each([&](const text& sensor, std::int64_t time_ms) {
        if (now_ms - time_ms < silence_ms_) return;
        last_ms_.erase(sensor);
        forward(sensor, "silent");
      });
    });
  }
  void on_record(const record<text, text>& in) override {
    highest.record_ms = std::max(highest.record_ms, in.timestamp_ms);
    last_ms_.put(in.key, in.timestamp_ms);
  }

  std::int64_t silence_ms_;
  store_view<text, std::int64_t> last_ms_;
};

/// The parameters are the guarantee, and whether the records pass through a repartition topic.
class WallClockTimers : public ::testing::TestWithParam<std::tuple<const char*, bool>> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out"}) cluster_.create(topic, 2);
    flow_.add_store(make_key_value_store("last"));
    const auto readings = flow_.stream<text, text>("in");
    (std::get<1>(GetParam()) ? readings.repartition() : readings).process<silence_reporter>({"last"}).to("out");
  }
  void start() {
    instance_.start(
        flow_, cluster_.options({{"processing.guarantee", std::get<0>(GetParam())}, {"session.timeout.ms", "45000"}}));
  }
  void send_readings(int seconds) {
    for (; seconds > 0; --seconds) {
      cluster_.write("in", {{"a", "reading"}, {"d", "reading"}});
      cluster_.live(1s);
    }
  }
  void expect_only_real_silence() {
    send_readings(30);
    EXPECT_THAT(cluster_.read("out"), IsEmpty());
    for (int second = 0; second < 35; ++second) {
      cluster_.write("in", {{"a", "reading"}});
      cluster_.live(1s);
    }
    EXPECT_THAT(cluster_.read("out"), ElementsAre(Field(&text_record::key, "d")));
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_;
};

TEST_P(WallClockTimers, WaitForTheBacklogAfterARestart) {
  start();
  send_readings(15);
  ASSERT_EQ(cluster_.close(instance_), "");
  send_readings(60);
  // Each fetch brings one second of the backlog, and takes a while.
  const auto usual = std::exchange(world_.net().settings().latency, {100ms, 100ms});
  instance_.start(
      flow_, cluster_.options({{"processing.guarantee", std::get<0>(GetParam())}, {"max.partition.fetch.bytes", "1"}}));
  send_readings(15);
  // Such fetches can't keep up with the watermarks of a repartition topic.
  if (std::get<1>(GetParam())) world_.net().settings().latency = usual;
  expect_only_real_silence();
}

TEST_P(WallClockTimers, FireInATaskThatNeverCatchesUp) {
  highest = {};
  cluster_.write("in", {{"d", "reading", cluster_.wall_ms() - 30'000}});
  world_.net().settings().latency = {100ms, 100ms};
  instance_.start(
      flow_, cluster_.options({{"processing.guarantee", std::get<0>(GetParam())}, {"max.partition.fetch.bytes", "1"}}));
  // More batches come than the task can fetch.
  for (int round = 0; round < 3'000; ++round) {
    for (const int partition : {0, 1}) cluster_.send("in", {"a", "reading"}, partition_id(partition));
    cluster_.live(100ms);
  }
  cluster_.flush();
  world_.net().settings().latency = {1ms, 1ms};
  EXPECT_GT(instance_.app().metrics().lag(), 0);
  EXPECT_LT(highest.timer_ms - highest.record_ms, 500);
  EXPECT_LT(highest.record_ms - highest.timer_ms, 3'000);
  EXPECT_TRUE(instance_.has_warned("fall behind, because they wait for earlier records"));
  EXPECT_THAT(cluster_.read("out"), ::testing::Contains(Field(&text_record::key, "d")));
}

TEST_P(WallClockTimers, WaitForTheProducersAfterAnOutage) {
  start();
  send_readings(15);
  const std::int64_t outage_ms = cluster_.wall_ms();
  cluster_.brokers().at(0).host().pause(35s);
  cluster_.live(43s);
  for (std::int64_t time_ms = outage_ms; time_ms < cluster_.wall_ms(); time_ms += 1'000) {
    for (const char* sensor : {"a", "d"}) cluster_.send("in", {sensor, "reading", time_ms});
  }
  expect_only_real_silence();
}

TEST_P(WallClockTimers, FireBesideTheCycleOfAForeignKeyJoin) {
  for (const char* topic : {"left", "right"}) cluster_.create(topic, 2);
  flow_.table<text, text>("left")
      .join(
          flow_.table<text, text>("right"), [](const text& key) { return key; }, std::plus<text>())
      .to_stream()
      .process<silence_reporter>({"last"})
      .to("out");
  start();
  expect_only_real_silence();
}

INSTANTIATE_TEST_SUITE_P(Ways, WallClockTimers,
                         ::testing::Combine(::testing::Values("at_least_once", "exactly_once_v2"), ::testing::Bool()));

/// Four sensors have a partition each, and count as silent after 5 seconds, which is less than the idle time.
class HeldRecords : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out"}) cluster_.create(topic, 4);
  }
  stream<text, text> readings() { return flow_.stream<text, text>("in"); }
  stream<text, text> by_sensor() {
    return readings().select_key([](const text& sensor) { return sensor; }).repartition();
  }
  void report_silence(const stream<text, text>& from) {
    flow_.add_store(make_key_value_store("last"));
    from.process<silence_reporter>({"last"}, 5'000).to("out");
  }
  void start(simulated_instance& instance) {
    instance.start(flow_, cluster_.options({{"processing.guarantee", GetParam()}, {"session.timeout.ms", "45000"}}));
  }
  void send_readings(int sensors, int seconds) {
    for (; seconds > 0; --seconds) {
      for (int i = 0; i < sensors; ++i) cluster_.send("in", {std::to_string(i), std::to_string(i)}, partition_id(i));
      cluster_.flush();
      cluster_.live(1s);
    }
  }
  void expect_only_real_silence() {
    send_readings(4, 30);
    EXPECT_THAT(cluster_.read("out"), IsEmpty());
    send_readings(3, 40);
    EXPECT_THAT(cluster_.read("out"), ElementsAre(Field(&text_record::key, "3")));
    cluster_.live(40s);
    EXPECT_THAT(cluster_.read("out"), SizeIs(4));
  }
  void count_in_windows(const stream<text, text>& from) {
    from.group_by_key()
        .windowed(tumbling(2s).grace(1s))
        .emit_on_close()
        .count({.name = "c"})
        .to_stream()
        .map([](const auto& key, const std::int64_t& count) { return std::pair(key.key, std::to_string(count)); })
        .to("out");
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_;
};

TEST_P(HeldRecords, TimersWaitForRecordsThatWaitForAQuietPartition) {
  report_silence(by_sensor());
  start(instance_);
  expect_only_real_silence();
}

TEST_P(HeldRecords, TimersWaitForTheTasksOfADeadInstance) {
  report_silence(by_sensor());
  simulated_instance& peer = cluster_.add_instance();
  start(instance_);
  start(peer);
  send_readings(4, 30);
  peer.kill();
  send_readings(4, 60);
  expect_only_real_silence();
}

TEST_P(HeldRecords, TimersWaitForAQuietInputOfAMerge) {
  cluster_.create("rare", 4);
  report_silence(readings().merge(flow_.stream<text, text>("rare")).filter([](const text& v) { return !v.empty(); }));
  start(instance_);
  for (int round = 0; round < 4; ++round) {
    cluster_.send("rare", {"0", ""}, partition_id(0));
    send_readings(4, 15);
  }
  expect_only_real_silence();
}

TEST_P(HeldRecords, TimersWaitForTheGracePeriodOfAJoin) {
  cluster_.create("rows", 4);
  const auto rows = flow_.table<text, text>("rows", {.name = "rows", .history_ms = 60'000});
  report_silence(readings().left_join(rows, [](const text& reading, const auto&) { return reading; }, join_grace(8s)));
  start(instance_);
  expect_only_real_silence();
}

TEST_P(HeldRecords, ALateRecordsWarningNamesTheRecordFromTheFuture) {
  count_in_windows(readings());
  cluster_.send("in", {"fast", "v", cluster_.wall_ms() + 1'800'000}, partition_id(0));
  start(instance_);
  send_readings(1, 15);
  EXPECT_TRUE(instance_.has_warned("store c dropped"));
  EXPECT_TRUE(instance_.has_warned("key \"fast\" at offset 0 of in-0"));
  EXPECT_TRUE(instance_.has_warned("ahead of this machine's clock"));
}

TEST_P(HeldRecords, AQuietPartitionsOpenWindowIsReported) {
  count_in_windows(readings());
  start(instance_);
  send_readings(2, 45);
  EXPECT_FALSE(instance_.has_warned("close_windows_by_wall_clock"));
  send_readings(1, 40);
  EXPECT_TRUE(instance_.has_warned("close_windows_by_wall_clock"));
}

TEST_P(HeldRecords, ATimeLimitEndsWithoutInput) {
  readings()
      .group_by_key()
      .count({.name = "c"})
      .suppress(until_time_limit(2s))
      .to_stream()
      .map_values([](const std::int64_t& count) { return std::to_string(count); })
      .to("out");
  start(instance_);
  for (const char* count : {"1", "2"}) {
    send_readings(1, 1);
    cluster_.live(25s);
    EXPECT_EQ(cluster_.read_table("out")["0"], count);
  }
}

INSTANTIATE_TEST_SUITE_P(Guarantees, HeldRecords, ::testing::Values("at_least_once", "exactly_once_v2"));

}  // namespace wall_clock_timers
}  // namespace
}  // namespace moldau::streams
