#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <utility>

#include "tests/streams/sim/streams_world.hpp"

/// Windows behind a repartition topic, whose three writers are far apart in time.
namespace moldau::streams {
namespace {
namespace watermark_cases {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::Field;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using text = std::string;

class Watermarks : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out", "late"}) cluster_.create(topic, 3);
    flow_.send_late_records_to("late");
  }
  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(40);
  }

  stream<text, text> by_shop() {
    return flow_.stream<text, text>("in").select_key([](const text& shop) { return shop; });
  }
  template <typename Key>
  static void write_results(const table<Key, std::int64_t>& counts) {
    counts.to_stream()
        .map([](const Key& key, const std::int64_t& count) {
          return std::pair(key.key + std::to_string(key.start_ms), std::to_string(count));
        })
        .to("out");
  }
  void start() { instance_.start(flow_, cluster_.options({{"processing.guarantee", GetParam()}})); }

  /// One order of each of two shops in each of these seconds.
  void write(std::int32_t partition, std::int64_t first_second, std::int64_t end_second) {
    for (std::int64_t second = first_second; second < end_second; ++second) {
      for (const char* shop : {"a", "b"}) {
        cluster_.send("in", {"order", shop, start_ms_ + (second * 1'000)}, partition_id(partition));
      }
    }
    cluster_.flush();
  }
  void write_all(std::int64_t first_second, std::int64_t end_second) {
    for (std::int32_t partition = 0; partition < 3; ++partition) write(partition, first_second, end_second);
  }
  void expect_results(std::size_t windows, const text& count) {
    EXPECT_TRUE(cluster_.await([&] { return cluster_.read("out").size() >= windows; }, 40s));
    cluster_.live(2s);
    EXPECT_THAT(cluster_.read("out"), SizeIs(windows));
    EXPECT_THAT(cluster_.read("out"), Each(Field(&text_record::value, count)));
    EXPECT_THAT(cluster_.read("late"), IsEmpty());
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_;
  std::int64_t start_ms_ = (cluster_.wall_ms() / 10'000 * 10'000) - 1'000'000;
};

TEST_P(Watermarks, WithoutThemEachOrderOfABacklogIsCountedOrLate) {
  write_results(by_shop().group_by_key().windowed(tumbling(10s)).count());
  write_all(0, 100);
  start();
  // Each order gives an update or a late record.
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read("out").size() + cluster_.read("late").size() == 600; }));
  EXPECT_GT(cluster_.read("late").size(), 100);
}

TEST_P(Watermarks, ABacklogIsCountedInFullAlsoAfterAPause) {
  flow_.use_watermarks(3s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s)).emit_on_close().count());
  write_all(0, 100);
  start();
  expect_results(18, "30");
  cluster_.live(10s);
  for (std::int32_t partition = 0; partition < 3; ++partition) {
    write(partition, 100, 200);
    cluster_.live(1s);
  }
  expect_results(38, "30");
}

TEST_P(Watermarks, TheyPassThroughSeveralTopicsToASuppression) {
  flow_.use_watermarks(3s);
  write_results(by_shop()
                    .repartition("first")
                    .repartition("second")
                    .group_by_key()
                    .windowed(tumbling(10s))
                    .count()
                    .suppress(until_window_closes()));
  write_all(0, 100);
  start();
  expect_results(18, "30");
}

TEST_P(Watermarks, OpenWindowsSurviveARestoreWhileAWriterLags) {
  flow_.use_watermarks(1h);
  write_results(by_shop().group_by_key().windowed(tumbling(10s)).emit_on_close().count());
  write(0, 0, 100);
  write(1, 0, 100);
  write(2, 0, 15);
  start();
  expect_results(2, "30");
  ASSERT_EQ(cluster_.close(instance_), "");
  instance_.replace_disk();
  write(2, 15, 100);
  write_all(100, 101);
  start();
  expect_results(20, "30");
}

TEST_P(Watermarks, AnIdleWriterIsNotWaitedFor) {
  flow_.use_watermarks(3s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s)).emit_on_close().count());
  start();
  for (std::int64_t second = 0; second < 25; ++second) {
    write(0, second, second + 1);
    cluster_.live(1s);
  }
  EXPECT_THAT(cluster_.read("out"), SizeIs(4));
}

TEST_P(Watermarks, TheWallClockClosesTheLastSessionsOnce) {
  flow_.use_watermarks(3s);
  flow_.close_windows_by_wall_clock(1min);
  write_results(by_shop().group_by_key().windowed(sessions(2s)).emit_on_close().count());
  write_all(0, 100);
  start();
  expect_results(2, "300");
  instance_.kill();
  start();
  cluster_.live(30s);
  expect_results(2, "300");
}

TEST_P(Watermarks, AJoinOfStreamsKeepsThePartnersOfASlowWriter) {
  flow_.use_watermarks(3s);
  const auto orders = by_shop().repartition("orders");
  orders.join(orders, [](const text&, const text&) { return text("pair"); }, within(1ms)).to("out");
  write_all(0, 50);
  start();
  expect_results(900, "pair");
}

INSTANTIATE_TEST_SUITE_P(Guarantees, Watermarks, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return text(each.param); });

}  // namespace watermark_cases
}  // namespace
}  // namespace moldau::streams
