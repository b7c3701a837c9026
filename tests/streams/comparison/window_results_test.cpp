#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <map>
#include <random>
#include <tuple>

#include "moldau/streams_testing/topology_driver.hpp"

/// The rules of emit on close, cogroup and unlimited windows that a comparison with Kafka Streams can't show.
namespace moldau::streams {
namespace {
namespace window_results {

using namespace std::chrono_literals;
using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using words = grouped_stream<std::string, std::string>;
using window_count = streams_testing::typed_record<windowed<std::string>, std::int64_t>;
using session_count = streams_testing::typed_record<session<std::string>, std::int64_t>;

words read_words(builder& flow, const char* topic = "in") {
  return flow.stream<std::string, std::string>(topic).group_by_key();
}

void send(topology_driver& to, const std::string& key, std::int64_t time_ms, const char* topic = "in") {
  to.send<std::string, std::string>(topic, key, "v", time_ms);
}

std::vector<window_count> take_counts(topology_driver& from, std::int64_t size_ms) {
  return from.take<windowed<std::string>, std::int64_t>("out", serde<windowed<std::string>>{.size_ms = size_ms});
}

std::string mistakes_of(const builder& flow) {
  const result<void> checked = flow.graph()->check();
  return checked ? "" : checked.error().message;
}

void count_one(std::int64_t& sum, const std::string&) {
  ++sum;
}

/// Counts random records twice, with every update and with final results. A window must give its last update exactly
/// once, with the record that closes it, while the tasks restart at random.
template <typename Key, typename Windows>
void expect_last_updates(const Windows& windows, const serde<Key>& keys, std::int64_t wait_ms,
                         std::int64_t retention_ms) {
  builder flow({.watermarks = false});
  const words in = read_words(flow);
  in.windowed(windows).count({.retention_ms = retention_ms}).to_stream().to("updates");
  in.windowed(windows).emit_on_close().count().to_stream().to("final");
  topology_driver driver(flow);
  std::mt19937 random(static_cast<std::uint32_t>(wait_ms));
  const auto below = [&](std::uint32_t limit) { return static_cast<std::int64_t>(random() % limit); };
  using window_result = streams_testing::typed_record<Key, std::optional<std::int64_t>>;
  std::map<std::tuple<std::int64_t, std::string, std::int64_t>, window_result> open;
  std::int64_t clock_ms = 0;
  std::int64_t highest_ms = 0;
  std::size_t results = 0;
  for (int i = 0; i < 300; ++i) {
    clock_ms += below(25) == 0 ? below(200) : below(3);
    const std::int64_t time_ms = std::max<std::int64_t>(clock_ms - (below(3) == 0 ? below(15) : 0), 0);
    highest_ms = std::max(highest_ms, time_ms);
    if (below(20) == 0) driver.restart();
    send(driver, std::string(static_cast<std::size_t>(below(3)), 'k'), time_ms);
    for (const window_result& update : driver.take<Key, std::optional<std::int64_t>>("updates", keys)) {
      const std::tuple window(update.key.end_ms, update.key.key, update.key.start_ms);
      open.erase(window);
      if (update.value) open.emplace(window, update);
    }
    std::vector<window_result> due;
    for (; !open.empty() && std::get<0>(open.begin()->first) < highest_ms - wait_ms; open.erase(open.begin())) {
      due.push_back(open.begin()->second);
    }
    ASSERT_EQ((driver.take<Key, std::optional<std::int64_t>>("final", keys)), due)
        << "record " << i << " at " << time_ms;
    results += due.size();
  }
  EXPECT_GT(results, 30);
}

TEST(EmitOnClose, TimeWindowsGiveTheirLastUpdateOnceAcrossRestartsAndLeapsOfTime) {
  expect_last_updates<windowed<std::string>>(tumbling(5ms), {.size_ms = 5}, -1, 5);
  expect_last_updates<windowed<std::string>>(hopping(9ms, 4ms).grace(6ms), {.size_ms = 9}, 5, 15);
}

TEST(EmitOnClose, SlidingWindowsGiveTheirLastUpdateOnceAcrossRestartsAndLeapsOfTime) {
  expect_last_updates<windowed<std::string>>(sliding(6ms).grace(4ms), {.size_ms = 6}, 4, 16);
  expect_last_updates<windowed<std::string>>(sliding(0ms).grace(3ms), {.size_ms = 0}, 3, 4);
}

TEST(EmitOnClose, SessionsGiveTheirLastUpdateOnceAcrossRestartsAndLeapsOfTime) {
  expect_last_updates<session<std::string>>(sessions(3ms), {}, 3, 4);
  expect_last_updates<session<std::string>>(sessions(2ms).grace(6ms), {}, 8, 9);
}

TEST(EmitOnClose, ALateRecordDoesNotReopenASessionThatTheStoreStillKeeps) {
  builder flow({.watermarks = false});
  read_words(flow).windowed(sessions(10ms)).emit_on_close().count({.retention_ms = 1'000}).to_stream().to("out");
  topology_driver driver(flow);
  send(driver, "a", 100);
  send(driver, "b", 111);
  driver.restart();
  send(driver, "a", 105);
  send(driver, "b", 200);
  EXPECT_THAT((driver.take<session<std::string>, std::int64_t>("out")),
              ElementsAre(session_count{{"a", 100, 100}, 1, 100}, session_count{{"a", 105, 105}, 1, 105},
                          session_count{{"b", 111, 111}, 1, 111}));
}

TEST(EmitOnClose, ASkippedRecordStillSendsTheResultsThatItCloses) {
  builder flow({.watermarks = false});
  const auto add = [](std::int64_t& sum, const std::string& key, const std::string&) {
    if (key == "bad") throw std::runtime_error("refused");
    ++sum;
  };
  read_words(flow).windowed(tumbling(10ms)).emit_on_close().aggregate(std::int64_t{0}, add).to_stream().to("out");
  topology_driver driver(flow, {.on_error = [](const failed_record&) { return on_error::skip; }});
  send(driver, "a", 1);
  send(driver, "bad", 15);
  send(driver, "a", 30);
  EXPECT_THAT(take_counts(driver, 10), ElementsAre(window_count{{"a", 0, 10}, 1, 1}));
}

TEST(EmitOnClose, AResultThatCannotBeReadStopsTheTaskWhateverTheHandlerSays) {
  builder flow({.watermarks = false});
  read_words(flow).windowed(tumbling(10ms)).emit_on_close().count({.name = "s"}).to_stream().to("out");
  topology_driver driver(flow, {.on_error = [](const failed_record&) { return on_error::skip; }});
  send(driver, "a", 1);
  dynamic_cast<window_store&>(driver.store("s")).put(as_bytes("a"), 0, as_bytes("odd"), 1);
  EXPECT_THAT([&] { send(driver, "b", 10); },
              ::testing::ThrowsMessage<std::runtime_error>(HasSubstr("the window from 0 to 10 can't be sent")));
}

TEST(WindowedCogroup, AStreamThatLagsDoesNotStartAnExpiredAggregateAgain) {
  builder flow({.watermarks = false});
  read_words(flow)
      .cogroup<std::int64_t>(count_one)
      .cogroup(read_words(flow, "slow"), count_one)
      .windowed(tumbling(10ms))
      .aggregate(0)
      .to_stream()
      .to("out");
  topology_driver driver(flow);
  send(driver, "a", 1);
  send(driver, "a", 2, "slow");
  send(driver, "a", 10);
  EXPECT_THAT(take_counts(driver, 10), ElementsAre(window_count{{"a", 0, 10}, 1, 1}, window_count{{"a", 0, 10}, 2, 2},
                                                   window_count{{"a", 10, 20}, 1, 10}));
  send(driver, "a", 3, "slow");
  driver.restart();
  send(driver, "a", 4, "slow");
  EXPECT_THAT(take_counts(driver, 10), IsEmpty());
}

TEST(WindowedCogroup, WithTimePerInputKeepsARecordThatIsLateOnlyForTheOtherStream) {
  builder flow({.watermarks = false});
  read_words(flow)
      .cogroup<std::int64_t>(count_one)
      .cogroup(read_words(flow, "right"), count_one)
      .windowed(tumbling(100ms).grace(50ms))
      .with_time_per_input()
      .aggregate(0)
      .to_stream()
      .to("out");
  topology_driver driver(flow);
  send(driver, "a", 150, "right");
  send(driver, "a", 0);
  driver.restart();
  send(driver, "a", 1);
  send(driver, "a", 2, "right");
  EXPECT_THAT(take_counts(driver, 100),
              ElementsAre(window_count{{"a", 100, 200}, 1, 150}, window_count{{"a", 0, 100}, 1, 0},
                          window_count{{"a", 0, 100}, 2, 1}));
}

TEST(FinalResult, ThatFailsIsItsOwnDeadLetter) {
  for (const bool is_suppressed : {false, true}) {
    builder flow({.watermarks = false});
    const auto windows = read_words(flow).windowed(tumbling(10ms));
    const auto counts = is_suppressed ? windows.count().suppress(until_window_closes(), "s")
                                      : windows.emit_on_close().count({.name = "s-store"});
    counts.to_stream()
        .peek([](const windowed<std::string>& of, std::int64_t) {
          if (of.key == "bad") throw std::runtime_error("refused");
        })
        .to("out");
    topology_driver driver(
        flow, {.on_error = [](const failed_record&) { return on_error::dead_letter; }, .dead_letter_topic = "dead"});
    send(driver, "bad", 11);
    send(driver, "good", 12);
    send(driver, "trigger", 20);
    send(driver, "last", 30);
    EXPECT_THAT(take_counts(driver, 10),
                ElementsAre(window_count{{"good", 10, 20}, 1, 12}, window_count{{"trigger", 20, 30}, 1, 20}));
    const auto dead = driver.take_bytes("dead");
    ASSERT_EQ(dead.size(), 1);
    EXPECT_EQ(dead[0].key, "bad" + std::string(7, '\0') + '\x0a');
    EXPECT_EQ(dead[0].value, std::string(7, '\0') + '\x01');
    EXPECT_THAT(dead[0].headers, ::testing::Contains(::testing::Pair("__streams.errors.store", "s-store")));
  }
}

TEST(UnmatchedRecord, ThatFailsIsItsOwnDeadLetterAndHoldsUpNoOther) {
  using text = std::string;
  builder flow({.watermarks = false});
  const auto alone = [](const text& left, const text*) {
    return left == "bad" ? throw std::runtime_error("no") : left;
  };
  flow.stream<text, text>("in").left_join(flow.stream<text, text>("other"), alone, within(5ms)).to("out");
  topology_driver driver(
      flow, {.on_error = [](const failed_record&) { return on_error::dead_letter; }, .dead_letter_topic = "dead"});
  driver.send<text, text>("in", "a", "bad", 1);
  driver.send<text, text>("in", "b", "trigger", 100);
  driver.send<text, text>("in", "c", "last", 200);
  using record = streams_testing::typed_record<text, text>;
  EXPECT_THAT((driver.take<text, text>("dead")), ElementsAre(record{"a", "bad", 1}));
  EXPECT_THAT((driver.take<text, text>("out")), ElementsAre(record{"b", "trigger", 100}));
}

TEST(UnlimitedWindow, EndsAtTheHighestTimeAndKeepsItsAggregateForEver) {
  constexpr std::int64_t highest = std::numeric_limits<std::int64_t>::max();
  builder flow({.watermarks = false});
  read_words(flow).windowed(unlimited(100ms)).count().to_stream().to("out");
  topology_driver driver(flow);
  send(driver, "a", 99);
  send(driver, "a", 100);
  driver.restart();
  send(driver, "a", highest);
  EXPECT_THAT(take_counts(driver, unlimited_windows::size_ms),
              ElementsAre(window_count{{"a", 100, highest}, 1, 100}, window_count{{"a", 100, highest}, 2, highest}));
}

TEST(WindowMistakes, AreRefusedWithASentence) {
  builder flow({.watermarks = false});
  builder other({.watermarks = false});
  const words in = read_words(flow);
  static_cast<void>(in.windowed(tumbling(10ms).grace(5ms)).emit_on_close().count({.name = "a", .retention_ms = 14}));
  static_cast<void>(
      in.cogroup<std::int64_t>(count_one).windowed(sliding(10ms)).aggregate(0, {.name = "b", .retention_ms = 19}));
  static_cast<void>(in.windowed(unlimited(-1ms)).count({.retention_ms = 5}));
  static_cast<void>(in.cogroup<std::int64_t>(count_one).cogroup(read_words(other), count_one).aggregate(0));
  static_cast<void>(in.windowed(unlimited()).count().suppress(until_window_closes(), "last"));
  EXPECT_EQ(mistakes_of(flow),
            "store a has a retention of 14 ms, but its windows need at least 15 ms\n"
            "store b has a retention of 19 ms, but its windows need at least 20 ms\n"
            "an unlimited window that starts at -1 ms: the start must be 0 or more\n"
            "an unlimited window is kept for ever: leave retention_ms out\n"
            "the streams of a cogroup must come from the same builder\n"
            "last waits until windows close, but unlimited windows never do");
}

}  // namespace window_results
}  // namespace
}  // namespace moldau::streams
