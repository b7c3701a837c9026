#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <tuple>
#include <utility>

#include "moldau/streams/record_processor.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// With watermarks, a wall-clock timer doesn't mistake a backlog for silence.
namespace moldau::streams {
namespace {
namespace wall_clock_timers {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::IsEmpty;
using text = std::string;

class silence_reporter final : public record_processor<text, text> {
  void init() override {
    last_ms_ = store<text, std::int64_t>("last");
    every(1s, time_kind::wall_clock, [this](std::int64_t now_ms) {
      last_ms_.for_each([&](const text& sensor, std::int64_t time_ms) {
        if (now_ms - time_ms < 30'000) return;
        last_ms_.erase(sensor);
        forward(sensor, "silent");
      });
    });
  }
  void on_record(const record<text, text>& in) override { last_ms_.put(in.key, in.timestamp_ms); }

  store_view<text, std::int64_t> last_ms_;
};

/// The parameters are the guarantee, and whether the records pass through a repartition topic.
class WallClockTimers : public ::testing::TestWithParam<std::tuple<const char*, bool>> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out"}) cluster_.create(topic, 2);
    flow_.use_watermarks();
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
  send_readings(1);
  world_.net().settings().latency = {100ms, 100ms};
  instance_.start(
      flow_, cluster_.options({{"processing.guarantee", std::get<0>(GetParam())}, {"max.partition.fetch.bytes", "1"}}));
  // More batches come than the task can fetch.
  for (int round = 0; round < 1'500; ++round) {
    for (const int partition : {0, 1}) cluster_.send("in", {"a", "reading"}, partition_id(partition));
    cluster_.live(100ms);
  }
  cluster_.flush();
  world_.net().settings().latency = {1ms, 1ms};
  EXPECT_GT(instance_.app().metrics().lag(), 0);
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

}  // namespace wall_clock_timers
}  // namespace
}  // namespace moldau::streams
