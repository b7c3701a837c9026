#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stdexcept>
#include <string>

#include "streams/runtime/live/task_set.hpp"
#include "streams/runtime/thread/task_opener.hpp"
#include "streams/tests/one_task.hpp"

namespace moldau::streams {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Text, but it throws for some, as parsers do.
struct throwing_serde {
  void write(const std::string& value, std::vector<std::byte>& out) const {
    if (value == "unwritable") throw std::runtime_error("can't write");
    serde<std::string>().write(value, out);
  }
  [[nodiscard]] result<std::string> read(bytes_view from) const {
    if (as_text(from) == "unreadable") throw std::runtime_error("can't read");
    if (as_text(from) == "strange") throw 42;
    if (as_text(from) == "unreachable") return fail(errc::network_exception, "the registry is down");
    return std::string(as_text(from));
  }
};

TEST(StreamsFailures, ExceptionsOfSerdesAndExtractorsReachTheHandler) {
  builder flow;
  const source_options timed{.timestamp_of = [](const record_view& record, std::int64_t) -> std::int64_t {
    if (as_text(*record.value) == "timeless") throw std::runtime_error("no time");
    return 1;
  }};
  flow.stream<std::string, std::string>("in", serde<std::string>(), throwing_serde(), timed).to("out");
  one_task running(flow.graph());
  running.decision = on_error::skip;
  for (const char* value : {"unreadable", "strange", "timeless", "unwritable", "good"})
    running.pipe("in", "k", value, 1);
  EXPECT_THAT(running.refused, ElementsAre("the value can't be read: can't read", HasSubstr("no std::exception"),
                                           "timestamp_of failed: no time", "no record for out: can't write"));
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"out", "k", "good", 1}));
  EXPECT_FALSE(running.running().failure());
}

TEST(StreamsFailures, NoPolicySkipsARecordWhoseSerdeCanNotReachItsRegistry) {
  builder flow;
  flow.table<std::string, std::string>("in", serde<std::string>(), throwing_serde()).to_stream().to("out");
  one_task running(flow.graph());
  running.decision = on_error::skip;
  running.pipe("in", "k", "unreachable", 1);
  EXPECT_THAT(running.running().failure().value().message, HasSubstr("the registry is down"));
  one_task restoring(flow.graph());
  static_cast<void>(restoring.running().time_if_readable(*restoring.running().find_input("in"),
                                                         {.key = as_bytes("k"), .value = as_bytes("unreachable")}));
  EXPECT_TRUE(restoring.running().failure());
}

TEST(StreamsFailures, ATableIsNotRestoredWithRecordsThatItsSourceLeftOut) {
  builder flow;
  flow.table<std::string, std::string>("in", serde<std::string>(), throwing_serde()).to_stream().to("out");
  one_task running(flow.graph());
  const task::input& input = *running.running().find_input("in");
  const auto time_of = [&](std::string_view value) {
    return running.running().time_if_readable(input,
                                              {.timestamp_ms = 7, .key = as_bytes("k"), .value = as_bytes(value)});
  };
  EXPECT_EQ(time_of("good"), 7);
  EXPECT_EQ(time_of("unreadable"), -1);
}

template <typename Add>
std::string sum_with(Add add) {
  builder flow;
  flow.stream<std::string, std::string>("in")
      .map_values([](const std::string& text) { return std::int64_t{std::stoi(text)}; })
      .group_by_key()
      .aggregate(std::int64_t{0}, add)
      .to_stream()
      .map_values([](std::int64_t sum) { return std::to_string(sum); })
      .to("out");
  one_task running(flow.graph());
  for (const char* value : {"250", "300"}) running.pipe("in", "k", value, 1);
  return running.sent.back().value;
}

template <typename Add>
std::int64_t updated_by(Add add) {
  std::int64_t sum = 250;
  detail::update_aggregate(add, sum, std::int64_t{300});
  return sum;
}

TEST(StreamsAdders, ReturnTheAggregateOrChangeItInPlace) {
  EXPECT_EQ(sum_with([](std::int64_t sum, std::int64_t value) { return sum + value; }), "550");
  EXPECT_EQ(updated_by([](const auto& sum, auto value) { return sum + value; }), 550);
  EXPECT_EQ(updated_by([](std::int64_t& sum, std::int64_t value) { return sum + value; }), 550);
  EXPECT_EQ(updated_by([](std::int64_t& sum, std::int64_t value) { sum += value; }), 550);
  EXPECT_EQ(updated_by([](auto& sum, auto value) { return sum += value; }), 550);
  EXPECT_EQ(updated_by([](auto&& sum, auto value) { sum += value; }), 550);
  EXPECT_EQ(updated_by([](std::int64_t& sum, std::int64_t) { return sum++; }), 251);
  EXPECT_EQ(updated_by([](std::int64_t& sum, std::int64_t value) { return (sum += value) > 0; }), 550);
  EXPECT_EQ(updated_by([](auto&& sum, auto value) { return (sum += value) > 0; }), 550);
}

template <typename A, typename Add>
A updated_from(A aggregate, Add add) {
  detail::update_aggregate(add, aggregate, std::int64_t{300});
  return aggregate;
}

TEST(StreamsAdders, AResultOfAnotherTypeIsUsedOrRefused) {
  const auto add = [](auto& sum, auto value) { return sum + value; };
  EXPECT_EQ(updated_from(250, add), 550);
  EXPECT_EQ(updated_by([](std::int64_t& sum, long long value) { return sum + value; }), 550);
  EXPECT_EQ(updated_by([](auto& most, const auto& value) -> const auto& { return std::max(most, value); }), 300);
  EXPECT_EQ(updated_from(std::optional<int>(), [](auto& sum, auto value) { return sum.value_or(1) + value; }), 301);
  EXPECT_EQ(updated_from(std::optional(1), [](auto&, auto) { return std::nullopt; }), std::nullopt);
  EXPECT_EQ(updated_from(std::string(), [](auto&, auto) { return "seen"; }), "seen");
  EXPECT_EQ(
      updated_from(std::vector<std::int64_t>(), [](auto& all, auto value) { return all.emplace_back(value); }).size(),
      1U);
  EXPECT_THROW(updated_from(INT32_MAX, add), record_refused);
  EXPECT_THROW(updated_from(0, [](auto& sum, auto) { return sum + 0.5; }), record_refused);
  EXPECT_THROW(updated_by([](auto&, auto) { return 0; }), record_refused);
}

TEST(TaskStates, OnlyARunningTaskCommitsAndAClosedOneStaysClosed) {
  using enum task_state;
  for (const task_state from : {assigned, restoring, running, committing, closed}) {
    EXPECT_EQ(is_transition(from, committing), from == running);
    EXPECT_EQ(is_transition(from, assigned), from != closed);
    EXPECT_FALSE(is_transition(closed, from));
  }
  EXPECT_FALSE(is_transition(assigned, running));
}

TEST(StaleState, IsStateThatTheChangelogMayNoLongerBringUpToDate) {
  const topic_id one(std::array<std::byte, 16>{std::byte{1}});
  const topic_id other(std::array<std::byte, 16>{std::byte{2}});
  const changelog_facts log{.id = one, .begin = 10, .end = 50, .tombstone_retention_ms = 1'000};
  EXPECT_FALSE(why_stale({}, log, 9'000));
  EXPECT_FALSE(why_stale({30, one, 8'600}, log, 9'000));
  EXPECT_FALSE(why_stale({30, topic_id(), 8'600}, log, 9'000));
  EXPECT_FALSE(why_stale({50, one, 0}, log, 9'000));
  EXPECT_FALSE(why_stale({30, one, 0}, {.id = one, .end = 50}, 9'000));
  EXPECT_TRUE(why_stale({30, one, 8'400}, log, 9'000));
  EXPECT_TRUE(why_stale({50, other, 9'000}, log, 9'000));
  EXPECT_TRUE(why_stale({9, one, 9'000}, log, 9'000));
  EXPECT_TRUE(why_stale({51, one, 9'000}, log, 9'000));
}

}  // namespace
}  // namespace moldau::streams
