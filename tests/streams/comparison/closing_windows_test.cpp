#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"

/// Windows that close give the results of windows that stay open, as long as no record is late.
namespace moldau::streams {
namespace {
namespace closing_windows {

using namespace std::chrono_literals;
using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using text = std::string;
using number = std::int64_t;
/// By key, start and end.
using window_rows = std::map<text, number>;

enum class emission : std::uint8_t { updates, on_close, suppressed };
constexpr std::array emissions{emission::updates, emission::on_close, emission::suppressed};

struct prefixed_text {
  void write(const text& value, std::vector<std::byte>& out) const { serde<text>().write('#' + value, out); }
  [[nodiscard]] result<text> read(bytes_view from) const { return text(as_text(from).substr(1)); }
};

template <typename Windows>
auto count_windows(builder& flow, const char* topic, const Windows& windows, emission how) {
  const auto grouped = flow.stream<text, text>(topic).group_by_key().windowed(windows);
  if (how == emission::on_close) return grouped.emit_on_close().count();
  return how == emission::suppressed ? grouped.count().suppress(until_window_closes()) : grouped.count();
}

template <typename Key>
void write_rows(const table<Key, number>& rows, const char* topic) {
  rows.to_stream()
      .select_key([](const Key& key, const std::optional<number>&) {
        return key.key + "@" + std::to_string(key.start_ms) + "/" + std::to_string(key.end_ms);
      })
      .to(topic);
}

/// Leaves out the key that closes the last windows.
window_rows take_rows(topology_driver& from, const char* topic, bool is_final) {
  window_rows out;
  for (const auto& each : from.take<text, std::optional<number>>(topic)) {
    if (each.key.starts_with("end")) continue;
    EXPECT_FALSE(out.erase(each.key) > 0 && is_final) << "a second result for " << each.key;
    if (each.value) out[each.key] = *each.value;
  }
  return out;
}

/// Each topic has its own time, which often hits the last millisecond of a window and sometimes leaps.
void send_random_records(topology_driver& to, const std::vector<text>& topics, number grace_ms, std::uint32_t seed) {
  std::mt19937 random(seed);
  const auto below = [&](number limit) { return static_cast<number>(random() % static_cast<std::uint64_t>(limit)); };
  std::vector<number> clocks_ms(topics.size(), 100);
  for (int i = 0; i < 200; ++i) {
    const std::size_t topic = random() % topics.size();
    clocks_ms[topic] += below(30) == 0 ? below(40) : below(3);
    if (below(40) == 0) to.restart();
    to.send<text, text>(topics[topic], std::to_string(below(3)), "v", clocks_ms[topic] - below(grace_ms + 1));
  }
  for (const text& topic : topics) to.send<text, text>(topic, "end", "v", 100'000);
}

/// Calls `check(windows)` for each kind of windows, with and without a grace period.
template <typename Check>
void for_all_windows(const Check& check) {
  for (const auto grace : {0ms, 2ms}) {
    SCOPED_TRACE("grace " + std::to_string(grace.count()));
    check(tumbling(5ms).grace(grace));
    check(hopping(5ms, 2ms).grace(grace));
    check(sliding(0ms).grace(grace));
    check(sliding(3ms).grace(grace));
    check(sessions(0ms).grace(grace));
    check(sessions(3ms).grace(grace));
  }
}

TEST(ClosingWindows, TakeRecordsUntilTheirLastMillisecondAndGiveOneFinalResult) {
  for_all_windows([](const auto& windows) {
    for (std::uint32_t seed = 0; seed < 30; ++seed) {
      const emission how = emissions.at(seed % 3);
      builder flow({.watermarks = false});
      write_rows(count_windows(flow, "in", windows, how), "found");
      write_rows(count_windows(flow, "in", windows.grace(1h), emission::updates), "expected");
      topology_driver driver(flow);
      send_random_records(driver, {"in"}, windows.grace_ms, seed);
      ASSERT_EQ(take_rows(driver, "found", how != emission::updates), take_rows(driver, "expected", false)) << seed;
    }
  });
}

TEST(ClosingWindows, AreJoinedWithTheirFinalValuesWhicheverSideLags) {
  const auto both = [](const number& left, const number& right) { return (100 * left) + right; };
  const auto either = [](const number* left, const number* right) {
    return (left != nullptr ? 100 * *left : 0) + (right != nullptr ? *right : 0);
  };
  for_all_windows([&](const auto& windows) {
    for (std::uint32_t seed = 0; seed < 18; ++seed) {
      const emission left_how = emissions.at(seed % 3);
      const emission right_how = emissions.at(seed / 3 % 3);
      const char* const other = seed < 9 ? "other" : "in";
      builder flow({.watermarks = false});
      const auto left = count_windows(flow, "in", windows, left_how);
      const auto right = count_windows(flow, other, windows, right_how);
      write_rows(left.join(right, both), "inner");
      write_rows(left.outer_join(right, either), "outer");
      const auto open_left = count_windows(flow, "in", windows.grace(1h), emission::updates);
      const auto open_right = count_windows(flow, other, windows.grace(1h), emission::updates);
      write_rows(open_left.join(open_right, both), "expected-inner");
      write_rows(open_left.outer_join(open_right, either), "expected-outer");
      topology_driver driver(flow);
      send_random_records(driver, seed < 9 ? std::vector<text>{"in", "other"} : std::vector<text>{"in"},
                          windows.grace_ms, seed);
      const bool is_final = left_how != emission::updates && right_how != emission::updates;
      ASSERT_EQ(take_rows(driver, "inner", is_final), take_rows(driver, "expected-inner", false)) << seed;
      ASSERT_EQ(take_rows(driver, "outer", false), take_rows(driver, "expected-outer", false)) << seed;
    }
  });
}

TEST(ClosingWindows, ExpireOnceBothSidesOfTheirJoinHaveClosedThem) {
  builder flow({.watermarks = false});
  const auto count = [&](const char* topic) {
    return flow.stream<text, text>(topic).group_by_key().windowed(tumbling(10ms)).count({.name = topic});
  };
  write_rows(count("left").join(count("right"), std::plus<number>()), "out");
  topology_driver driver(flow);
  for (const number time_ms : {0, 10, 20}) driver.send<text, text>("left", "a", "v", time_ms);
  EXPECT_EQ(driver.rows_bytes("left").size(), 3);
  driver.send<text, text>("right", "a", "v", 20);
  EXPECT_EQ(driver.rows_bytes("left").size(), 1);
}

TEST(ClosingWindows, AStreamMeetsAFinalResultOnlyOnceItWasSent) {
  builder flow({.watermarks = false});
  flow.stream<text, text>("asks")
      .select_key([](const text& key, const text&) { return windowed<text>{key, 0, 10}; })
      .serialized_with(serde<windowed<text>>{.size_ms = 10}, serde<text>())
      .left_join(count_windows(flow, "in", tumbling(10ms).grace(5ms), emission::on_close),
                 [](const text&, const number* count) { return count != nullptr ? *count : -1; })
      .select_key([](const windowed<text>& key, const number&) { return key.key; })
      .to("out");
  topology_driver driver(flow);
  driver.send<text, text>("in", "a", "v", 1);
  driver.send<text, text>("asks", "a", "v", 2);
  EXPECT_EQ((driver.take<text, number>("out").at(0).value), -1);
}

TEST(ClosingWindows, ALateRecordDoesNotReopenASuppressedSessionThatTheStoreStillKeeps) {
  builder flow({.watermarks = false});
  const auto grouped = flow.stream<text, text>("in").group_by_key().windowed(sessions(10ms));
  write_rows(grouped.count({.retention_ms = 1'000}).suppress(until_window_closes()), "out");
  topology_driver driver(flow);
  driver.send<text, text>("in", "a", "v", 100);
  driver.send<text, text>("in", "end", "v", 111);
  driver.send<text, text>("in", "a", "v", 105);
  driver.send<text, text>("in", "end", "v", 200);
  EXPECT_EQ(take_rows(driver, "out", true), (window_rows{{"a@100/100", 1}, {"a@105/105", 1}}));
}

TEST(ClosingWindows, OutlastARetentionThatIsTooShort) {
  builder flow({.watermarks = false});
  write_rows(
      flow.stream<text, text>("in").group_by_key().windowed(tumbling(10ms).grace(50ms)).count({.retention_ms = 5}),
      "out");
  topology_driver driver(flow);
  for (const number time_ms : {1, 20, 2}) driver.send<text, text>("in", "a", "v", time_ms);
  EXPECT_EQ(take_rows(driver, "out", false), (window_rows{{"a@0/10", 2}, {"a@20/30", 1}}));
}

TEST(StreamJoin, KeepsAPartnerUntilTheLastMillisecondOfItsWindow) {
  builder flow({.watermarks = false});
  flow.send_late_records_to("late");
  flow.stream<text, text>("left")
      .join(flow.stream<text, text>("right"), std::plus<text>(), {.before_ms = 10, .after_ms = 0})
      .to("out");
  topology_driver driver(flow);
  driver.send<text, text>("right", "a", "r", 100);
  driver.send<text, text>("right", "b", "r", 110);
  driver.send<text, text>("left", "a", "in time ", 110);
  driver.send<text, text>("right", "b", "r", 111);
  driver.send<text, text>("left", "a", "late ", 110);
  using record = streams_testing::typed_record<text, text>;
  EXPECT_THAT((driver.take<text, text>("out")), ElementsAre(record{"a", "in time r", 110}));
  EXPECT_THAT((driver.take<text, text>("late")), ElementsAre(record{"a", "late ", 110}));
}

class heartbeat final : public record_processor<text, text> {
  void init() override {
    every(1s, time_kind::wall_clock, [this](number) { forward("beat", "v"); });
  }
  void on_record(const record<text, text>& in) override { forward(in.key, in.value); }
};

TEST(ClosingWindows, OfEventTimeAreNotClosedByAPunctuationOfTheWallClock) {
  builder flow({.watermarks = false});
  const auto event_time = [](const record_view& record, number) { return record.timestamp_ms; };
  const auto beats = flow.stream<text, text>("in", {.timestamp_of = event_time}).process<heartbeat>();
  write_rows(beats.group_by_key().windowed(tumbling(10ms)).count(), "out");
  topology_driver driver(flow);
  driver.send<text, text>("in", "a", "v", 1);
  driver.advance_wall_clock(1s);
  driver.send<text, text>("in", "a", "v", 2);
  EXPECT_EQ(take_rows(driver, "out", false), (window_rows{{"a@0/10", 2}, {"beat@0/10", 1}}));
}

TEST(WindowedJoin, FindsRowsUnderAKeySerdeOfTheProgram) {
  const auto check = [](const auto& windows) {
    builder flow({.watermarks = false});
    const auto count = [&](const char* topic) {
      return flow.stream<text, text>(topic, prefixed_text(), serde<text>()).group_by_key().windowed(windows).count();
    };
    write_rows(count("left").join(count("right"), std::plus<number>()), "out");
    topology_driver driver(flow);
    for (const char* topic : {"left", "right", "left"}) driver.send<text, text>(topic, "#a", "v", 10);
    EXPECT_THAT(take_rows(driver, "out", false), ElementsAre(::testing::Pair(HasSubstr("a@"), 3)));
  };
  check(tumbling(10ms));
  check(sessions(10ms));
}

}  // namespace closing_windows
}  // namespace
}  // namespace moldau::streams
