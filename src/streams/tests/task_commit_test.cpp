#include "streams/runtime/commit/task_commit.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

#include "moldau/streams/builder.hpp"

namespace moldau::streams {
namespace {

task_commit read_commit_text(std::string_view text) {
  return read_commit({}, "in", text);
}

/// The times are up to a minute apart, and the windows stay open for up to a day.
task_commit commit_of_windows(int count) {
  task_commit out{.restore_time_ms = 1'700'000'047'000};
  for (std::int64_t i = 0; i < count; ++i) {
    const std::int64_t time_ms = 1'700'000'000'000 - (i * 7'919 % 60'000);
    out.times.operators[id_of("store-" + std::to_string(i))] = {
        .time_ms = time_ms, .open_from_ms = time_ms - 86'400'000 + i, .seen_ms = time_ms + i};
  }
  return out;
}

TEST(TaskCommit, CarriesEveryFactUnchanged) {
  const task_commit sent{.restore_time_ms = 7,
                         .input = {8, {1, {2, 3}, 4}, 5, 0U, true, true},
                         .times = {9,
                                   -1,
                                   {{0, {.time_ms = 0, .open_from_ms = -10}},
                                    {1, {INT64_MAX, INT64_MIN + 1, 1, {2, 0}, 3, 4, 5, 6, 7, 8}}}},
                         .program = {true,
                                     true,
                                     true,
                                     0U,
                                     {UINT32_MAX, 0},
                                     {{2, {0U, 1U, 2U, 3U, 4U, {5, 6}, {7}, 0U, INT64_MAX, true, true, true, true}},
                                      {3, {.changelog_end = 1}}}}};
  EXPECT_TRUE(read_commit_text(write_commit(sent).text) == sent);
}

TEST(TaskCommit, HoldsTwoHundredWindowsAndCountsThoseThatDoNotFit) {
  EXPECT_TRUE(read_commit_text(write_commit(commit_of_windows(200)).text) == commit_of_windows(200));
  const encoded_commit some = write_commit(commit_of_windows(1'000));
  EXPECT_LE(some.text.size(), commit_max_bytes);
  EXPECT_EQ(read_commit_text(some.text).times.operators.size() + some.omitted_operators, 1'000);
}

TEST(TaskCommit, StoresTakeTheRoomThatIsLeftAndALostChangelogStays) {
  task_commit sent = commit_of_windows(100);
  for (name_id id = 0; id < 2'000; ++id) sent.program.stores[id].format = id;
  sent.program.stores[1'999].has_lost_changelog = true;
  const encoded_commit full = write_commit(sent);
  EXPECT_LE(full.text.size(), commit_max_bytes);
  EXPECT_TRUE(read_commit_text(full.text).times == sent.times);
  EXPECT_TRUE(read_commit_text(full.text).program.stores.at(1'999).has_lost_changelog);
}

TEST(TaskCommit, BeginsAsKafkaStreamsReadsIt) {
  EXPECT_EQ(write_commit(commit_of_windows(0)).text, "AgAAAYvP5h+Y");
  // The same nine bytes, then no entry of Kafka's processors.
  EXPECT_THAT(write_commit(commit_of_windows(9)).text, ::testing::StartsWith("AgAAAYvP5h+YAAAAAA"));
}

TEST(TaskCommit, ThatIsCutOffGivesNoWrongTime) {
  const task_commit sent = commit_of_windows(5);
  const std::string text = write_commit(sent).text;
  for (std::size_t size = 0; size < text.size(); ++size) {
    const task_commit read = read_commit_text(text.substr(0, size));
    for (const auto& [id, time] : read.times.operators) EXPECT_EQ(time, sent.times.operators.at(id)) << size;
  }
}

TEST(TaskCommit, OfEarlierFormatsIsRead) {
  EXPECT_TRUE(read_commit_text("AgAAAYvP5h+Y") == commit_of_windows(0));
  EXPECT_EQ(read_commit_text("AgAAAAAAAAAHAAAAAQAAAAgwMDAwMDBhYgAAAAAAAAAF").times.operators.at(0xab).time_ms, 5);
  EXPECT_TRUE(read_commit_text("set by a tool") == task_commit());

  builder flow;
  const time_windows windows = tumbling(std::chrono::milliseconds(100)).grace(std::chrono::seconds(0));
  static_cast<void>(flow.stream<std::string, std::string>("in").group_by_key().windowed(windows).count({.name = "s"}));
  const task_commit read =
      read_commit(flow.graph()->parts(), "in",
                  "AgAAAAAAAAK8AAAAAAFqYEVkofj///////9/AI0WhHAoAOucai8yyQG94LIVyAEAjz3y3rYFAEp+wZgB"
                  "ANW7CiYCAK6YMLUFAMYbRH8BAGO3d0MAAEo/GbEBAPC7ZIgFAJPKvwgCACSE+VQDAErSoDH2/wMA");
  EXPECT_EQ(read.times.operators.size(), 1);
  EXPECT_EQ(read.times.of("s"), (operator_time{.time_ms = 900, .open_from_ms = 700, .seen_ms = 950, .sent = {800, 3}}));
  EXPECT_EQ(read.times.due_from_ms, 700);
  EXPECT_TRUE((read.input == input_facts{.time_ms = 990, .taken = {.time_ms = 5, .number = 6}, .key_placement = 2}));
  EXPECT_TRUE((read.program.of("s") == store_facts{.format = 7, .members = {1, 2}, .changelog_end = 12}));
  EXPECT_THAT(read.program.written_topics, ::testing::ElementsAre(9));
  EXPECT_TRUE(read.program.has_canonical_keys && read.program.mentions("gone"));
  EXPECT_TRUE(read.program.of("").has_sorted_records);
}

}  // namespace
}  // namespace moldau::streams
