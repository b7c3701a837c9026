#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "moldau/streams/builder.hpp"
#include "streams/runtime/commit/offset_metadata.hpp"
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
  builder flow({.watermarks = false});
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
  builder flow({.watermarks = false});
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
  builder flow({.watermarks = false});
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

TEST(OffsetMetadata, FormatsTakeOnlyTheRoomThatTheTimesLeave) {
  offset_metadata sent{
      .partition_time_ms = 5, .operators = {{1, {.time_ms = 0}}}, .formats = {{2, 0}, {3, 0xFFFFFFFF}}};
  EXPECT_TRUE(read_offset_metadata(write_offset_metadata(5, sent.operators, sent.formats).text) == sent);
  for (std::uint32_t key = 4; key < 2'000; ++key) sent.formats[key] = key;
  const encoded_offset_metadata full = write_offset_metadata(5, sent.operators, sent.formats);
  EXPECT_EQ(full.omitted_operators, 0);
  EXPECT_LE(full.text.size(), offset_metadata_max_bytes);
  EXPECT_TRUE(read_offset_metadata(full.text).operators == sent.operators);
}

TEST(OffsetMetadata, CarriesEveryTimeUnchanged) {
  const operator_times times{{0, {.time_ms = 0}},
                             {1, {.time_ms = 0, .open_from_ms = 0}},
                             {2, {.time_ms = -1, .open_from_ms = -10}},
                             {3, {.time_ms = INT64_MAX, .open_from_ms = INT64_MIN + 1}},
                             {0xffffffff, {.time_ms = INT64_MAX}}};
  EXPECT_EQ(read_offset_metadata(write_offset_metadata(7, times).text), (offset_metadata{7, times}));
}

/// The times are up to a minute apart, and the windows stay open for up to a day.
operator_times times_of_windows(int count) {
  operator_times out;
  for (std::int64_t i = 0; i < count; ++i) {
    const std::int64_t time_ms = 1'700'000'000'000 - (i * 7'919 % 60'000);
    out[operator_key("store-" + std::to_string(i))] = {.time_ms = time_ms, .open_from_ms = time_ms - 86'400'000 + i};
  }
  return out;
}

TEST(OffsetMetadata, HoldsThreeHundredWindowsAndCountsThoseThatDoNotFit) {
  const encoded_offset_metadata all = write_offset_metadata(7, times_of_windows(300));
  EXPECT_EQ(all.omitted_operators, 0);
  EXPECT_EQ(read_offset_metadata(all.text).operators, times_of_windows(300));

  const operator_times many = times_of_windows(1'000);
  const encoded_offset_metadata some = write_offset_metadata(7, many);
  EXPECT_LE(some.text.size(), 4'096);
  const operator_times kept = read_offset_metadata(some.text).operators;
  EXPECT_GE(kept.size(), 300);
  EXPECT_EQ(kept.size() + some.omitted_operators, many.size());
  for (const auto& [key, time] : kept) EXPECT_EQ(time, many.at(key));
}

TEST(OffsetMetadata, BeginsAsEarlierReleasesAndKafkaStreamsReadIt) {
  EXPECT_EQ(write_offset_metadata(1'700'000'047'000, {}).text, "AgAAAYvP5h+Y");
  // The same nine bytes, then no entry of Kafka's processors.
  EXPECT_THAT(write_offset_metadata(1'700'000'047'000, times_of_windows(9)).text,
              ::testing::StartsWith("AgAAAYvP5h+YAAAAAA"));
}

TEST(OffsetMetadata, OfEarlierFormatsIsRead) {
  EXPECT_EQ(read_offset_metadata("AgAAAYvP5h+Y"), offset_metadata{1'700'000'047'000});
  EXPECT_EQ(read_offset_metadata("AgAAAAAAAAAHAAAAAQAAAAgwMDAwMDBhYgAAAAAAAAAF"),
            (offset_metadata{7, {{0xab, {.time_ms = 5}}}}));
  EXPECT_EQ(read_offset_metadata("set by a tool"), offset_metadata());
}

TEST(OffsetMetadata, ThatIsCutOffGivesNoWrongTime) {
  const operator_times times = times_of_windows(5);
  const std::string text = write_offset_metadata(7, times).text;
  for (std::size_t size = 0; size < text.size(); ++size) {
    const offset_metadata read = read_offset_metadata(text.substr(0, size));
    for (const auto& [key, time] : read.operators) EXPECT_EQ(time, times.at(key)) << size;
  }
}

}  // namespace
}  // namespace moldau::streams
