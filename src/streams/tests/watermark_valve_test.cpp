#include "streams/runtime/time/watermark_valve.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <vector>

namespace moldau::streams {
namespace {
namespace valve_cases {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr std::int64_t start_ms = 1'800'000'000'000;
constexpr std::int64_t confirmation_interval_ms = 100;

/// A task that reads three of the users' partitions, in steps of 10 ms.
class valve_task {
 public:
  explicit valve_task(bool follows_live_traffic = true)
      : valve_({.idle = 10s, .follows_live_traffic = follows_live_traffic}) {
    for (input_progress*& each : inputs_) each = &valve_.add_input({});
    valve_.start(watermark_valve::start_kind::first, now());
    update();
  }

  [[nodiscard]] std::int64_t wall_ms() const { return start_ms + elapsed_ms_; }
  [[nodiscard]] std::int64_t limit_ms(std::size_t partition) const {
    return inputs_.at(partition)->mark.effective_limit_ms();
  }
  [[nodiscard]] std::int64_t limit_ms() const { return std::min({limit_ms(0), limit_ms(1), limit_ms(2)}); }

  void take(std::size_t partition, std::int64_t time_ms) {
    input_progress& input = *inputs_.at(partition);
    if (watermark_valve::note_record(input, time_ms) && valve_.note_surprise(input, time_ms, now())) update();
    input.time_ms = std::max(input.time_ms, time_ms);
  }
  void live(milliseconds time) {
    for (const std::int64_t end_ms = elapsed_ms_ + time.count(); elapsed_ms_ < end_ms;) {
      if ((elapsed_ms_ += 10) % confirmation_interval_ms != 0) continue;
      const watermark_valve::partition_end drained{.end = offset(0), .is_drained = true};
      for (input_progress* each : inputs_)
        valve_.note_end(*each, brokers_answer ? std::optional(drained) : std::nullopt, wall_ms(), now());
      update();
    }
  }

  bool brokers_answer = true;

 private:
  [[nodiscard]] rt::time_point now() const { return rt::time_point(1h + milliseconds(elapsed_ms_)); }
  void update() { valve_.update({now(), wall_ms()}); }

  std::int64_t elapsed_ms_ = 0;
  watermark_valve valve_;
  std::array<input_progress*, 3> inputs_{};
};

TEST(WatermarkValve, LiveRecordsAreNeverLateAndNeverWaitLong) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    std::mt19937_64 random(seed);
    valve_task task;
    task.live(2s);
    // By the time of arrival. Each partition gets its records in order.
    std::multimap<std::int64_t, std::pair<std::size_t, std::int64_t>> on_the_way;
    std::array<std::int64_t, 3> last_arrival_ms{};
    const std::uint64_t rarity = 1 + (random() % 100);
    for (int step = 0; step < 1'000; ++step) {
      const std::int64_t now_ms = task.wall_ms();
      if (const std::size_t partition = random() % (3 * rarity); partition < 3) {
        const auto delay_ms = static_cast<std::int64_t>(random() % (live_delay_max_ms - 10));
        std::int64_t& arrival_ms = last_arrival_ms.at(partition);
        on_the_way.insert({arrival_ms = std::max(arrival_ms, now_ms + delay_ms), {partition, now_ms}});
      }
      for (; !on_the_way.empty() && on_the_way.begin()->first <= now_ms; on_the_way.erase(on_the_way.begin())) {
        const auto [partition, time_ms] = on_the_way.begin()->second;
        // An idle partition sets no limit, so only the others can tell.
        if (task.limit_ms(partition) != watermark::unlimited_ms) ASSERT_GE(time_ms, task.limit_ms(partition)) << seed;
        task.take(partition, time_ms);
      }
      ASSERT_GE(task.limit_ms(), now_ms - live_delay_max_ms - confirmation_interval_ms) << seed;
      task.live(10ms);
    }
  }
}

TEST(WatermarkValve, AReplayIsNeverLateIfItEndsWithinTheIdleTime) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    std::mt19937_64 random(seed);
    valve_task task;
    task.live(milliseconds(random() % 2 == 0 ? 2'000 : 30'000));
    std::array<std::int64_t, 3> times_ms{};
    times_ms.fill(start_ms - 3'600'000);
    for (int burst = 0; burst < 9; ++burst) {
      const std::size_t partition = random() % 3;
      task.take(partition, times_ms.at(partition) += static_cast<std::int64_t>(random() % 60'000));
      ASSERT_LE(task.limit_ms(), std::ranges::min(times_ms)) << seed;
      task.live(milliseconds(random() % 100 * 10));
      ASSERT_LE(task.limit_ms(), std::ranges::min(times_ms)) << seed;
    }
    task.live(11s);
    EXPECT_GE(task.limit_ms(), std::ranges::max(times_ms)) << seed;
  }
}

TEST(WatermarkValve, ADelayedRecordWaitsForItsProducersNextBatch) {
  valve_task task;
  // The wait must end before the other partitions turn idle.
  task.live(3s);
  const std::int64_t time_ms = task.wall_ms() - 1'500;
  task.take(0, time_ms);
  task.live(5'400ms);
  EXPECT_LT(task.limit_ms(), time_ms);
  task.live(200ms);
  EXPECT_GE(task.limit_ms(), time_ms);
}

TEST(WatermarkValve, ProducersGetTimeToRecoverFromAnOutage) {
  valve_task task;
  task.live(5s);
  task.take(0, task.wall_ms());
  const std::int64_t outage_ms = task.wall_ms();
  task.brokers_answer = false;
  task.live(1s);
  task.brokers_answer = true;
  task.live(3s);
  EXPECT_LE(task.limit_ms(), outage_ms);
}

TEST(WatermarkValve, AProgramsOwnIdleTimeAlwaysApplies) {
  valve_task task(/*follows_live_traffic=*/false);
  const std::int64_t time_ms = task.wall_ms();
  task.take(0, time_ms);
  task.live(9'900ms);
  EXPECT_LT(task.limit_ms(), time_ms);
  task.live(300ms);
  EXPECT_GE(task.limit_ms(), time_ms);
}

TEST(WatermarkValve, AWriterThatHasDiedHoldsTheOthers) {
  watermark_valve valve({.idle = 10s, .follows_live_traffic = true});
  input_progress& input = valve.add_input({{0, 0}, {0, 1}});
  const rt::time_point start(1h);
  valve.start(watermark_valve::start_kind::first, start);
  const auto hear = [&](std::int32_t writer, std::int64_t after_ms) {
    const std::int64_t now_ms = start_ms + after_ms;
    const watermark mark{.limit_ms = -1, .live_limit_ms = now_ms - live_delay_max_ms};
    valve.note_watermark(input, {.writer = {0, writer}, .mark = mark}, offset(0), -1, start + milliseconds(after_ms));
    valve.update({start + milliseconds(after_ms), now_ms});
  };
  hear(0, 2'000);
  hear(1, 60'000);
  EXPECT_EQ(input.mark.effective_limit_ms(), start_ms + 2'000 - live_delay_max_ms);
}

TEST(WatermarkFormat, ReadsTheShorterFormsOfEarlierReleases) {
  const watermark_message sent{.writer = {1, 2},
                               .mark = {.reached_ms = 3, .limit_ms = 4, .is_idle = false, .live_limit_ms = 5},
                               .has_snapshot_ended = false,
                               .timer_clock_ms = 6,
                               .gap_ms = 7};
  const std::vector<std::byte> bytes = write_watermark(sent);
  const auto read_first = [&](std::size_t size) {
    const header_view header{.key = watermark_header, .value = bytes_view(bytes).first(size)};
    return read_watermark({.timestamp_ms = 8, .headers = {&header, 1}});
  };
  EXPECT_EQ(read_first(bytes.size()), sent);
  watermark_message expected = sent;
  expected.mark.live_limit_ms = expected.gap_ms = -1;
  EXPECT_EQ(read_first(42), expected);
  expected.has_snapshot_ended = true;
  expected.timer_clock_ms = 8;
  EXPECT_EQ(read_first(33), expected);
  expected.mark.reached_ms = -1;
  EXPECT_EQ(read_first(25), expected);
  EXPECT_EQ(read_first(24), std::nullopt);
}

}  // namespace valve_cases
}  // namespace
}  // namespace moldau::streams
