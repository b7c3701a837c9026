#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "moldau/streams/builder.hpp"
#include "streams/tests/one_task.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

TEST(WindowedKeys, HaveTheBytesOfJavasSerdes) {
  using namespace std::string_view_literals;
  std::vector<std::byte> bytes;
  ASSERT_TRUE(serde<windowed<std::string>>{}.write({.key = "a", .start_ms = 256, .end_ms = 300}, bytes));
  EXPECT_EQ(as_text(bytes), "a\0\0\0\0\0\0\1\0"sv);
  const windowed<std::string> key{.key = "a", .start_ms = 256, .end_ms = 266};
  EXPECT_EQ(serde<windowed<std::string>>{.size_ms = 10}.read(bytes).value(), key);
  bytes.clear();
  const session<std::string> in_session{.key = "a", .start_ms = 1, .end_ms = 2};
  ASSERT_TRUE(serde<session<std::string>>{}.write(in_session, bytes));
  EXPECT_EQ(as_text(bytes), "a\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1"sv);
  EXPECT_EQ(serde<session<std::string>>{}.read(bytes).value(), in_session);
  EXPECT_FALSE(serde<windowed<std::string>>{}.read(as_bytes("short")));
  EXPECT_FALSE(serde<session<std::string>>{}.read(as_bytes("short, too")));
}

TEST(WindowedKeys, GoToThePartitionOfTheKeyItself) {
  builder flow;
  flow.stream<std::string, std::string>("in")
      .group_by_key()
      .windowed(sessions(milliseconds(9)))
      .count()
      .to_stream()
      .to("out", "sink");
  const session<std::string> key{.key = "foobar", .start_ms = 1, .end_ms = 2};
  const sink_spec& sink = flow.graph()->parts().at("sink").sink;
  EXPECT_EQ(sink.partition_of({.key = &key}, 7), partition_of_key(as_bytes("foobar"), 7));
  // Java's hash of it is -790332482.
  EXPECT_EQ(partition_of_key(as_bytes("foobar"), 1'000), partition_id((-790332482 & 0x7fffffff) % 1'000));
}

TEST(Windows, WithImpossibleTimesStopTheStartWithASentence) {
  builder flow;
  const auto grouped = flow.stream<std::string, std::string>("in").group_by_key();
  static_cast<void>(grouped.windowed(hopping(milliseconds(5), milliseconds(6))).count());
  static_cast<void>(grouped.windowed(sliding(milliseconds(-1))).count());
  static_cast<void>(grouped.windowed(sessions(milliseconds(1)).grace(milliseconds(-1))).count());
  static_cast<void>(grouped.count().suppress(until_window_closes()));
  const auto checked = flow.graph()->check();
  ASSERT_FALSE(checked);
  EXPECT_THAT(checked.error().message, HasSubstr("windows of 5 ms that advance by 6 ms"));
  EXPECT_THAT(checked.error().message, HasSubstr("sliding windows of -1 ms"));
  EXPECT_THAT(checked.error().message, HasSubstr("sessions with a gap of 1 ms and a grace of -1 ms"));
  EXPECT_THAT(checked.error().message, HasSubstr("waits until windows close, but no step before it makes windows"));
}

TEST(Windows, TheHighestTimestampsAreProcessedOrRefused) {
  builder flow({.watermarks = false});
  const auto in = flow.stream<std::string, std::string>("in");
  in.group_by_key().windowed(hopping(milliseconds(100), milliseconds(50))).count().to_stream().to("hopping");
  in.group_by_key().windowed(sliding(milliseconds(100))).count().to_stream().to("sliding");
  in.group_by_key().windowed(sessions(milliseconds(100))).count().to_stream().to("sessions");
  in.join(flow.stream<std::string, std::string>("other"), std::plus<std::string>(), within(milliseconds(100)))
      .to("joined");
  one_task running(flow.graph());
  running.decision = on_error::skip;
  running.pipe("other", "k", "b", INT64_MAX - 1);
  running.pipe("in", "k", "a", INT64_MAX);
  EXPECT_THAT(running.refused, ::testing::ElementsAre(HasSubstr("is too high"), HasSubstr("is too high")));
  ASSERT_EQ(running.sent.size(), 2);
  EXPECT_EQ(running.sent[0].topic, "sessions");
  EXPECT_EQ(running.sent[1], (sent_record{"joined", "k", "ab", INT64_MAX}));
  // A refused record closes no window.
  running.sent.clear();
  running.pipe("in", "k", "a", 1'000);
  EXPECT_EQ(std::ranges::count(running.sent, "hopping", &sent_record::topic), 2);
  EXPECT_EQ(std::ranges::count(running.sent, "sliding", &sent_record::topic), 1);
}

TEST(Windows, WithTheLongestGraceNeverClose) {
  builder flow;
  const auto in = flow.stream<std::string, std::string>("in");
  const auto count_in = [&](auto windows) {
    in.group_by_key().windowed(windows.grace(milliseconds::max())).count().to_stream().to("out");
  };
  count_in(tumbling(milliseconds(100)));
  count_in(sliding(milliseconds(100)));
  count_in(sessions(milliseconds(100)));
  one_task running(flow.graph());
  running.pipe("in", "k", "a", 1'000);
  running.pipe("in", "k", "a", 9'000'000);
  running.sent.clear();
  running.pipe("in", "k", "a", 1'000);
  EXPECT_EQ(running.sent.size(), 3);
  for (const sent_record& each : running.sent) EXPECT_EQ(each.value, std::string(7, '\0') + '\2');
}

}  // namespace
}  // namespace moldau::streams
