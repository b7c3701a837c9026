#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <iostream>
#include <map>
#include <string>
#include <utility>

#include "moldau/client/transaction.hpp"
#include "moldau/streams/record_processor.hpp"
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

  /// An order of shop "a" that is committed only after `meanwhile`.
  void write_in_transaction(std::int32_t partition, std::int64_t time_ms, const std::function<void()>& meanwhile) {
    moldau::testing::sim::host& job = world_.add_host("job");
    client::producer_options options{
        .client = {.bootstrap_servers = cluster_.brokers().addresses(), .world = moldau::world(job.core())}};
    options.transactional_id = "job";
    options.transaction_timeout_ms = 300'000;
    client::producer writer = client::producer::make(std::move(options)).value();
    EXPECT_TRUE(cluster_.get(writer.init_transactions().nested()));
    client::transaction open = writer.begin_transaction().value();
    cluster_.get(open.send(
        {.topic = "in", .partition = partition_id(partition), .value = as_bytes("a"), .timestamp_ms = time_ms}));
    meanwhile();
    EXPECT_TRUE(cluster_.get(open.commit().nested()));
    cluster_.get(writer.close());
    job.kill();
  }
  void start_reading_committed() {
    instance_.start(flow_,
                    cluster_.options({{"processing.guarantee", GetParam()}, {"isolation.level", "read_committed"}}));
    cluster_.live(10s);
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_;
  std::int64_t start_ms_ = (cluster_.wall_ms() / 10'000 * 10'000) - 1'000'000;
};

TEST_P(Watermarks, WithoutThemEachOrderOfABacklogIsCountedOrLate) {
  flow_ = builder({.watermarks = false});
  flow_.send_late_records_to("late");
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).count());
  write_all(0, 100);
  start();
  // Each order gives an update or a late record.
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read("out").size() + cluster_.read("late").size() == 600; }));
  EXPECT_GT(cluster_.read("late").size(), 100);
}

TEST_P(Watermarks, ABacklogIsCountedInFullAlsoAfterAPause) {
  flow_.use_watermarks(3s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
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
                    .windowed(tumbling(10s).grace(0s))
                    .count()
                    .suppress(until_window_closes()));
  write_all(0, 100);
  start();
  expect_results(18, "30");
}

TEST_P(Watermarks, OpenWindowsSurviveARestoreWhileAWriterLags) {
  flow_.use_watermarks(1h);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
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
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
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
  write_results(by_shop().group_by_key().windowed(sessions(2s).grace(0s)).emit_on_close().count());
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
  orders.join(orders, [](const text&, const text&) { return text("pair"); }, within(1ms).grace(0s)).to("out");
  write_all(0, 50);
  start();
  expect_results(900, "pair");
}

TEST_P(Watermarks, WindowsThatWaitedForThemCloseAfterARestartWithoutANewRecord) {
  flow_.use_watermarks(20s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  write(0, 0, 100);
  start();
  cluster_.live(10s);
  ASSERT_EQ(cluster_.close(instance_), "");
  ASSERT_THAT(cluster_.read("out"), IsEmpty());
  start();
  expect_results(18, "10");
}

TEST_P(Watermarks, ABacklogAfterAPauseIsCountedInFullBesideAnInputWithoutThem) {
  cluster_.create("direct", 3);
  flow_.use_watermarks(3s);
  const auto count = [](std::int64_t& sum, const text&) { ++sum; };
  write_results(by_shop()
                    .group_by_key()
                    .cogroup<std::int64_t>(count)
                    .cogroup(flow_.stream<text, text>("direct").group_by_key(), count)
                    .windowed(tumbling(10s).grace(0s))
                    .aggregate(0)
                    .suppress(until_window_closes()));
  start();
  cluster_.live(15s);
  for (const char* shop : {"a", "b"}) cluster_.send("direct", {shop, "", start_ms_ + 99'000});
  write_all(0, 100);
  expect_results(18, "30");
}

TEST_P(Watermarks, AnIdleWriterThatWasKilledIsWaitedFor) {
  flow_.use_watermarks(2s);
  flow_.close_windows_by_wall_clock(1h);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  const auto options = cluster_.options({{"processing.guarantee", GetParam()}, {"session.timeout.ms", "25000"}});
  simulated_instance& other = cluster_.add_instance();
  instance_.start(flow_, options);
  other.start(flow_, options);
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_settled(0); }));
  cluster_.live(10s);
  other.kill();
  write_all(0, 100);
  cluster_.live(25s);
  expect_results(18, "30");
}

TEST_P(Watermarks, TheyAndTheWallClockReleaseTheUnmatchedRecordsOfAJoin) {
  cluster_.create("other", 3);
  flow_.use_watermarks(3s);
  flow_.close_windows_by_wall_clock(1min);
  by_shop()
      .left_join(
          flow_.stream<text, text>("other"), [](const text&, const text*) { return text("alone"); },
          within(5s).grace(0s))
      .to("out");
  write_all(0, 20);
  start();
  expect_results(120, "alone");
}

TEST_P(Watermarks, FinalResultsAreNotLateInTheNextWindowsThatTheWallClockCloses) {
  flow_.use_watermarks(2s);
  flow_.close_windows_by_wall_clock(1s);
  const auto sessions_of_shops = by_shop().group_by_key().windowed(sessions(15s).grace(0s)).emit_on_close().count();
  write_results(sessions_of_shops.to_stream()
                    .group_by([](const std::int64_t&) { return text("all"); })
                    .windowed(tumbling(5s).grace(0s))
                    .emit_on_close()
                    .count());
  start();
  cluster_.live(10s);
  start_ms_ = cluster_.wall_ms();
  write_all(0, 1);
  expect_results(1, "2");
}

TEST_P(Watermarks, FinalResultsOfAQuietPartitionAreNotLateInTheNextWindows) {
  flow_.use_watermarks(3s);
  const auto per_shop = by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count();
  write_results(per_shop.to_stream()
                    .group_by([](const std::int64_t&) { return text("all"); })
                    .windowed(tumbling(10s).grace(0s))
                    .emit_on_close()
                    .count());
  for (char shop = 'a'; shop <= 'j'; ++shop) cluster_.send("in", {"order", text(1, shop), start_ms_}, partition_id(0));
  for (const std::int64_t time_ms : {10'000, 20'000})
    cluster_.send("in", {"order", "a", start_ms_ + time_ms}, partition_id(0));
  cluster_.flush();
  start();
  expect_results(1, "10");
}

TEST_P(Watermarks, AVersionedTableKeepsTheHistoryThatABacklogNeeds) {
  cluster_.create("prices", 3);
  flow_.use_watermarks(3s);
  for (std::int64_t second = 0; second < 50; ++second) {
    for (const char* shop : {"a", "b"}) cluster_.send("prices", {shop, "price", start_ms_ + (second * 1'000)});
  }
  by_shop()
      .join(flow_.table<text, text>("prices", {.name = "prices", .history_ms = 2'000}),
            [](const text&, const text& price) { return price; })
      .to("out");
  write_all(0, 50);
  start();
  expect_results(300, "price");
}

TEST_P(Watermarks, AVersionedTableKeepsTheRowOfARecordThatWaitsForItsGracePeriod) {
  cluster_.create("prices", 3);
  flow_.use_watermarks(2s);
  const auto prices = flow_.table<text, text>("prices", {.name = "prices", .history_ms = 2'000});
  flow_.stream<text, text>("in").join(prices, std::plus<text>(), join_grace(1s)).to("out");
  cluster_.write("in", {{"a", "order ", start_ms_}});
  start();
  // The stream is idle while the table moves on.
  for (std::int64_t second = 0; second < 20; ++second) {
    cluster_.write("prices", {{"a", std::to_string(second), start_ms_ + (second * 1'000)}});
    cluster_.live(1s);
  }
  cluster_.write("in", {{"a", "next ", start_ms_ + 20'000}});
  expect_results(1, "order 0");
}

TEST_P(Watermarks, TimersBehindAJoinWithAGracePeriodFireBeforeLaterRecords) {
  cluster_.create("prices", 3);
  flow_.use_watermarks(2s);
  class timer_counter final : public record_processor<text, text> {
    void init() override {
      every(10s, time_kind::stream, [this](std::int64_t) { ++calls_; });
    }
    void on_record(const record<text, text>& in) override { forward(in.key, std::to_string(calls_)); }
    int calls_ = 0;
  };
  const auto prices = flow_.table<text, text>("prices", {.name = "prices", .history_ms = 60'000});
  flow_.stream<text, text>("in").join(prices, std::plus<text>(), join_grace(1s)).process<timer_counter>({}).to("out");
  cluster_.write("prices", {{"a", "price", start_ms_ + 5'000}});
  for (const std::int64_t time_ms : {5'000, 10'001, 20'000})
    cluster_.write("in", {{"a", "order", start_ms_ + time_ms}});
  start();
  cluster_.live(15s);
  EXPECT_THAT(cluster_.read("out"),
              ::testing::ElementsAre(Field(&text_record::value, "0"), Field(&text_record::value, "1")));
}

TEST_P(Watermarks, WindowsWaitForTheTimersThatTheWallClockFiresInAnIdleTask) {
  flow_.use_watermarks(2s);
  flow_.close_windows_by_wall_clock(20s);
  class ticker final : public record_processor<text, text> {
    void init() override {
      every(1s, time_kind::stream, [this](std::int64_t) { forward("all", "tick"); });
    }
    void on_record(const record<text, text>&) override {}
  };
  const auto ticks = flow_.stream<text, text>("in").process<ticker>({});
  write_results(ticks.group_by_key().windowed(tumbling(2s).grace(0s)).emit_on_close().count());
  start();
  for (int second = 0; second < 60; ++second) {
    start_ms_ = cluster_.wall_ms();
    if (second == 0) write_all(0, 1);
    write(0, 0, 1);
    cluster_.live(1s);
  }
  EXPECT_THAT(cluster_.read("out"), SizeIs(::testing::Gt(10)));
  EXPECT_THAT(cluster_.read("late"), IsEmpty());
}

TEST_P(Watermarks, APartitionsTimeSurvivesARestartWhileTheyLagBehindIt) {
  cluster_.create("rows", 3);
  flow_.use_watermarks(1h);
  std::int64_t partition_time_ms = 0;
  const auto note_time = [&](const record_view& record, std::int64_t time_ms) {
    partition_time_ms = time_ms;
    return record.timestamp_ms;
  };
  by_shop().join(flow_.table<text, text>("rows", {}, {.timestamp_of = note_time}), std::plus<text>()).to("out");
  for (const std::int64_t time_ms : {start_ms_, start_ms_ - 1}) {
    cluster_.write("rows", {{"a", "row", time_ms}});
    start();
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("rows"); }));
    ASSERT_EQ(cluster_.close(instance_), "");
  }
  EXPECT_EQ(partition_time_ms, start_ms_);
}

TEST_P(Watermarks, TheWallClockWaitsForAnOpenTransactionAndSaysSo) {
  flow_.use_watermarks(2s);
  flow_.close_windows_by_wall_clock(2s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  start_reading_committed();
  write_in_transaction(0, cluster_.wall_ms(), [&] { cluster_.live(70s); });
  expect_results(1, "1");
  EXPECT_TRUE(instance_.has_warned("as in an open transaction"));
}

TEST_P(Watermarks, AWriterWhoseInputHasAnOpenTransactionIsNotIdle) {
  flow_.use_watermarks(2s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  start_reading_committed();
  write_in_transaction(1, start_ms_, [&] {
    cluster_.live(3s);
    cluster_.send("in", {"order", "a", start_ms_ + 20'000}, partition_id(0));
    cluster_.live(15s);
  });
  expect_results(1, "1");
}

TEST_P(Watermarks, SortedRecordsSurviveAKillAndAreProcessedOnceAfterAClose) {
  flow_.use_watermarks(1h);
  by_shop().repartition("shops").to_table().to_stream().to("out");
  write(0, 0, 300);
  write(1, 0, 300);
  write(2, 0, 10);
  start();
  // The six records of the slowest partition's last second wait for more of their time.
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read("out").size() == 54; }));
  cluster_.live(2s);
  instance_.kill();
  instance_.replace_disk();
  write(2, 10, 200);
  start();
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read("out").size() >= 1'194; }));
  ASSERT_EQ(cluster_.close(instance_), "");
  write(2, 200, 300);
  flow_.use_watermarks(3s);
  start();
  cluster_.live(20s);
  EXPECT_EQ(cluster_.read("out").size(), 1'800);
  for (std::int32_t partition = 0; partition < 3; ++partition)
    EXPECT_TRUE(std::ranges::is_sorted(cluster_.read("out", partition), {}, &text_record::timestamp_ms));
  EXPECT_THAT(cluster_.read_table("app-shops-repartition-waiting-records-changelog"), IsEmpty());
}

TEST_P(Watermarks, ProcessorsThatShareAStoreTakeTheirRecordsInOneOrder) {
  cluster_.create("other", 3);
  flow_.use_watermarks(3s);
  flow_.add_store(make_key_value_store("shared"));
  const processor_supplier pass = detail::supply([](const untyped_record& in, context& here) { here.forward(in); });
  for (const auto& each : {by_shop().repartition(), flow_.stream<text, text>("other")})
    stream<text, text>(add_step(each.position(), "KSTREAM-PROCESSOR-", "", pass, {"shared"})).to("out");
  write_all(0, 50);
  for (std::int64_t second = 0; second < 50; ++second) cluster_.send("other", {"a", "a", start_ms_ + (second * 1'000)});
  start();
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read("out").size() == 350; }));
  for (std::int32_t partition = 0; partition < 3; ++partition)
    EXPECT_TRUE(std::ranges::is_sorted(cluster_.read("out", partition), {}, &text_record::timestamp_ms));
}

TEST_P(Watermarks, AProgramThatWouldLoseWaitingRecordsIsRefused) {
  builder changed({.watermarks = false});
  changed.stream<text, text>("in").repartition("shops").to("out");
  flow_.use_watermarks(1h);
  by_shop().repartition("shops").to_table().to_stream().to("out");
  write(0, 0, 10);
  start();
  cluster_.live(70s);
  EXPECT_TRUE(instance_.has_warned("the next record of app-shops-repartition has waited"));
  ASSERT_EQ(cluster_.close(instance_), "");
  instance_.start(changed, cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return instance_.has_ended(); }));
  EXPECT_THAT(instance_.failure(), ::testing::HasSubstr("records wait for their watermark"));
}

TEST_P(Watermarks, LateRecordsAreReportedAgainWithTheirCountAndARemedy) {
  flow_.use_watermarks(3s);
  const auto orders = by_shop().repartition("shops");
  write_results(orders.group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  orders.to_table({.name = "last", .step = "table"}).to_stream().to("late");
  write_all(100, 101);
  start();
  for (const std::int64_t end_second : {1, 3}) {
    cluster_.live(10s);
    write(0, 0, end_second);
  }
  cluster_.live(60s);
  EXPECT_TRUE(
      instance_.has_warned("dropped 2 records as late, because its input is out of order. Give the step a grace"));
  EXPECT_TRUE(instance_.has_warned("dropped 6 records (8 since the start) as late"));
  EXPECT_TRUE(instance_.has_warned("table processed 6 records (8 since the start) out of order, by up to 100000 ms"));
  // The table forwards all 14 records, and the windows add their 8 late ones.
  EXPECT_THAT(cluster_.read("late"), SizeIs(22));
}

TEST_P(Watermarks, AnAggregateReportsAKeyWhoseRecordsAreOutOfOrder) {
  flow_.use_watermarks(3s);
  const auto orders = flow_.stream<text, text>("in").group_by_key();
  orders.reduce([](const text&, const text& last) { return last; }, {.step = "last"}).to_stream().to("out");
  static_cast<void>(orders.count({.step = "count"}));
  for (const auto& [key, second] : {std::pair("a", 100), {"b", 0}, {"a", 99}, {"a", 40}})
    cluster_.send("in", {key, "order", start_ms_ + (second * 1'000L)}, partition_id(0));
  cluster_.flush();
  start();
  cluster_.live(10s);
  EXPECT_TRUE(instance_.has_warned("last processed 2 records after a later one of the same key, by up to 60000 ms"));
  EXPECT_FALSE(instance_.has_warned("count processed"));
}

TEST_P(Watermarks, AProbedAggregateIsReportedOnlyIfItsFunctionDependsOnTheOrder) {
  flow_.use_watermarks(3s);
  const auto orders = flow_.stream<text, text>("in").group_by_key();
  static_cast<void>(orders.reduce([](const text&, const text& last) { return last; }, {.step = "last"}));
  static_cast<void>(orders.reduce([](const text& first, const text&) { return first; }, {.step = "first"}));
  static_cast<void>(orders.aggregate(
      text(), [](text& low, const text& next) { low = low.empty() ? next : std::min(low, next); }, {.step = "lowest"}));
  static_cast<void>(orders.reduce([](const text& a, const text& b) { return std::max(a, b); }, {.step = "highest"}));
  for (const int second : {100, 200, 140})
    cluster_.send("in", {"a", std::to_string(second), start_ms_ + (second * 1'000L)}, partition_id(0));
  cluster_.flush();
  start();
  cluster_.live(10s);
  EXPECT_TRUE(instance_.has_warned("last processed"));
  EXPECT_TRUE(instance_.has_warned("first processed"));
  EXPECT_FALSE(instance_.has_warned("lowest processed"));
  EXPECT_FALSE(instance_.has_warned("highest processed"));
}

TEST_P(Watermarks, AWriterWithASlowClockIsReported) {
  flow_.use_watermarks(5s);
  write_results(by_shop().group_by_key().windowed(tumbling(10s).grace(0s)).emit_on_close().count());
  start();
  for (int round = 0; round < 65; ++round) {
    start_ms_ = cluster_.wall_ms();
    write(0, 0, 1);
    write(1, -600, -599);
    cluster_.live(2s);
  }
  EXPECT_TRUE(instance_.has_warned("wait for task 0_1, whose timestamps stay"));
}

TEST_P(Watermarks, TheWallClockWaitsForTheProducersAfterAnOutage) {
  flow_.use_watermarks(2s);
  flow_.close_windows_by_wall_clock(5s);
  write_results(by_shop().group_by_key().windowed(sessions(3s).grace(0s)).emit_on_close().count());
  start();
  cluster_.live(10s);
  start_ms_ = cluster_.wall_ms();
  cluster_.brokers().at(0).host().pause(12s);
  cluster_.live(20s);
  write_all(0, 20);
  expect_results(2, "60");
}

TEST_P(Watermarks, TheWallClockAlsoWaitsAfterAnOutageThatIsHardlyLongerThanTheIdleTime) {
  flow_.use_watermarks(10s);
  flow_.close_windows_by_wall_clock(5s);
  write_results(by_shop().group_by_key().windowed(sessions(3s).grace(0s)).emit_on_close().count());
  start();
  start_ms_ = cluster_.wall_ms();
  for (int second = 0; second < 20; ++second) {
    cluster_.live(1s);
    write_all(second, second + 1);
  }
  // At-least-once would repeat the records that it hasn't committed.
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }, 1s));
  cluster_.brokers().at(0).host().pause(11s);
  cluster_.live(20s);
  write_all(20, 40);
  expect_results(2, "120");
}

INSTANTIATE_TEST_SUITE_P(Guarantees, Watermarks, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return text(each.param); });

}  // namespace watermark_cases
}  // namespace
}  // namespace moldau::streams
