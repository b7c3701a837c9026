#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "tests/client/partitions.hpp"
#include "tests/client/playground.hpp"

/// What becomes of records when a poll's caller doesn't wait for it, and what waits to be polled.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ClientPolls : public ::testing::Test {
 protected:
  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  consumer make_consumer(consumer_options options = {}) {
    options.client = in.to_cluster();
    options.group_id = "g";
    options.offset_reset = offset_reset::earliest;
    auto made = consumer::make(std::move(options)).value();
    EXPECT_TRUE(wait(made.assign(std::vector{first, second})));
    return made;
  }
  static std::vector<std::string> values(const result<polled>& got) {
    std::vector<std::string> out;
    if (!got) return {std::string(name(got.error().code))};
    for (const auto& batch : got->batches) {
      for (const auto& record : batch) out.emplace_back(as_text(record.value.value_or(bytes_view())).substr(0, 8));
    }
    return out;
  }
  /// All that comes until nothing does for a second.
  std::vector<std::string> drain(consumer& from) {
    std::vector<std::string> out;
    while (true) {
      const auto got = wait(from.poll(1s));
      for (auto& each : values(got)) out.push_back(std::move(each));
      if (!got || got->empty()) return out;
    }
  }
  void append(const topic_partition& to, std::string value) {
    ASSERT_TRUE(in.cluster().append(to, {.value = std::move(value)}));
  }

  playground in{{.topics = {{.name = "t", .partitions = 2}}}};
};

TEST_F(ClientPolls, FailBeforeThereIsAnythingToRead) {
  auto c = consumer::make({.client = in.to_cluster()}).value();
  const auto got = wait(c.poll(1s));
  ASSERT_FALSE(got);
  EXPECT_EQ(got.error().code, errc::invalid_argument);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, SayWhyASubscribedTopicCannotBeReadAndGoOnWithTheOthers) {
  append(first, "a");
  auto c = consumer::make({.client = in.to_cluster(), .group_id = "g", .offset_reset = offset_reset::earliest}).value();
  ASSERT_TRUE(wait(c.subscribe({"t", "no such"})));
  std::vector<std::string> seen;
  for (int i = 0; i < 20 && seen.size() < 2; ++i) {
    for (auto& each : values(wait(c.poll(1s)))) {
      if (std::ranges::find(seen, each) == seen.end()) seen.push_back(std::move(each));
    }
  }
  EXPECT_THAT(seen, ::testing::UnorderedElementsAre("INVALID_TOPIC_EXCEPTION", "a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, WhatComesAfterTheCallersDeadlineIsForTheNextPoll) {
  auto c = make_consumer();
  static_cast<void>(drain(c));
  EXPECT_EQ(wait(c.poll(10s).within(1s)).error().code, errc::timed_out);
  append(first, "a");
  in.simulator().run_for(3s);
  EXPECT_EQ(wait(c.position(first)).value(), offset(0));
  ASSERT_TRUE(wait(c.commit()));
  EXPECT_EQ(in.cluster().committed("g").at(first), offset(0));
  EXPECT_THAT(drain(c), ElementsAre("a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, WhatComesAfterACancelIsForTheNextPoll) {
  auto c = make_consumer();
  static_cast<void>(drain(c));
  auto waiting = c.poll(10s);
  in.simulator().run_for(1s);
  waiting.cancel();
  append(first, "a");
  in.simulator().run_for(3s);
  EXPECT_EQ(wait(c.position(first)).value(), offset(0));
  EXPECT_THAT(drain(c), ElementsAre("a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, WhatACancelledPollHadFoundIsForTheNext) {
  append(first, "a");
  append(first, "b");
  auto c = make_consumer();
  in.simulator().run_for(3s);
  auto unwanted = c.poll(1s);
  unwanted.cancel();
  in.simulator().run_for(1s);
  EXPECT_EQ(wait(c.position(first)).value(), offset(0));
  EXPECT_THAT(drain(c), ElementsAre("a", "b"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, WhatNobodyTookIsNeitherCommittedNorSkipped) {
  append(first, "a");
  {
    auto c = make_consumer();
    static_cast<void>(c.poll(10s));
    in.simulator().run_for(3s);
    ASSERT_TRUE(wait(c.commit()));
    EXPECT_EQ(in.cluster().committed("g").at(first), offset(0));
    EXPECT_THAT(drain(c), ElementsAre("a"));
    append(first, "b");
    static_cast<void>(c.poll(10s));
    in.simulator().run_for(3s);
    ASSERT_TRUE(wait(c.close()));
  }
  EXPECT_EQ(in.cluster().committed("g").at(first), offset(1));
  auto next = make_consumer();
  EXPECT_THAT(drain(next), ElementsAre("b"));
  EXPECT_TRUE(wait(next.close()));
}

TEST_F(ClientPolls, ANewPollEndsTheOneBeforeAndHasTheRecords) {
  auto c = make_consumer();
  static_cast<void>(drain(c));
  auto before = c.poll(10s);
  in.simulator().run_for(1s);
  auto now = c.poll(10s);
  in.simulator().run_for(1s);
  ASSERT_TRUE(before.is_ready());
  EXPECT_THAT(values(wait(std::move(before))), IsEmpty());
  append(first, "a");
  EXPECT_THAT(values(wait(std::move(now))), ElementsAre("a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, AnOutcomeThatIsAskedForAfterTheNextPollIsEmpty) {
  append(first, "a");
  auto c = make_consumer();
  // Alone: the end of another would be news too, which the next poll brings at once, before the record is fetched
  // again.
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  auto before = c.poll(10s);
  in.simulator().run_for(3s);
  ASSERT_TRUE(before.is_ready());
  EXPECT_EQ(wait(c.position(first)).value(), offset(0)) << "the next poll brings the record";
  auto now = c.poll(10s);
  in.simulator().run_for(3s);
  EXPECT_THAT(values(wait(std::move(now))), ElementsAre("a"));
  EXPECT_THAT(values(wait(std::move(before))), IsEmpty());
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, AnEndThatNobodyHeardOfIsReportedAgain) {
  append(first, "a");
  auto c = make_consumer();
  static_cast<void>(c.poll(10s));
  in.simulator().run_for(3s);
  std::set<topic_partition> ends;
  for (int i = 0; i < 3; ++i) {
    const auto got = wait(c.poll(1s));
    ASSERT_TRUE(got);
    ends.insert(got->ends.begin(), got->ends.end());
  }
  EXPECT_THAT(ends, ElementsAre(first, second));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, WhatWasPolledIsCommittedWhileTheNextOneWaits) {
  append(first, "a");
  auto c = make_consumer({.auto_commit_interval_ms = 2'000});
  EXPECT_THAT(drain(c), ElementsAre("a"));
  auto waiting = c.poll(1h);
  in.simulator().run_for(5s);
  EXPECT_EQ(in.cluster().committed("g").at(first), offset(1));
  EXPECT_FALSE(waiting.is_ready());
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, AFailureIsToldThoughThereIsMoreToRead) {
  for (const char* const value : {"0", "1", "2", "3"}) append(first, value);
  // A batch a fetch: most of them come after the failure.
  auto c = consumer::make({.client = in.to_cluster(),
                           .offset_reset = offset_reset::none,
                           .poll_records_max = 1,
                           .partition_fetch_max_bytes = 1})
               .value();
  ASSERT_TRUE(wait(c.assign(std::map<topic_partition, offset>{{first, offset(0)}, {second, offset(99)}})));
  in.simulator().run_for(3s);
  EXPECT_THAT(values(wait(c.poll(1s))), ElementsAre("0")) << "it was there before";
  EXPECT_THAT(values(wait(c.poll(1s))), ElementsAre(name(errc::offset_out_of_range)));
  EXPECT_THAT(values(wait(c.poll(1s))), ElementsAre("1"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, AnEndFromBeforeASeekIsNone) {
  append(first, "a");
  auto c = consumer::make({.client = in.to_cluster(), .offset_reset = offset_reset::latest}).value();
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  // It stands at the end by now.
  in.simulator().run_for(3s);
  ASSERT_TRUE(wait(c.seek_to_beginning({first})));
  EXPECT_THAT(values(wait(c.poll(10s))), ElementsAre("a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, AnEndIsReportedAgainWhenASeekLeadsToIt) {
  append(first, "a");
  auto c = make_consumer();
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  EXPECT_THAT(drain(c), ElementsAre("a"));
  ASSERT_TRUE(wait(c.seek_to_end({first})));
  EXPECT_THAT(wait(c.poll(3s)).value().ends, ElementsAre(first));
  EXPECT_EQ(wait(c.current_lag(first)).value(), 0);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, GoOnWhenABrokerDoesNotKnowWhatIsWrongWithIt) {
  append(first, "a");
  in.cluster().inject({.what = fault::kind::change, .of = api::fetch, .change = [](std::vector<std::byte>& answer) {
                         // The first partition's error code, after the topic's id.
                         answer.at(41) = answer.at(42) = std::byte{0xff};
                       }});
  auto c = make_consumer();
  EXPECT_THAT(drain(c), ElementsAre("a"));
  EXPECT_EQ(in.cluster().faults_left(), 0U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, APartitionThatWasJustMadeCanBeRead) {
  auto c = make_consumer();
  const topic_partition third{"t", partition_id(2)};
  const auto missing = wait(c.assign(std::vector{third}));
  ASSERT_FALSE(missing);
  EXPECT_EQ(missing.error().code, errc::unknown_topic_or_partition);
  ASSERT_TRUE(in.cluster().add_partitions("t", 3));
  append(third, "a");
  ASSERT_TRUE(wait(c.assign(std::vector{third})));
  EXPECT_THAT(drain(c), ElementsAre("a"));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPolls, CompressedRecordsOfAPausedPartitionDoNotStopTheOthers) {
  auto c = make_consumer();
  auto p = producer::make({.client = in.to_cluster(), .linger_ms = 0, .codec = codec::lz4}).value();
  const std::string large(900'000, 'x');
  const auto send = [&](const topic_partition& to, std::string_view value) {
    EXPECT_TRUE(wait(p.send({.topic = "t", .partition = to.partition, .value = as_bytes(value)})));
    in.simulator().run_for(1s);
  };
  // More than is opened ahead of the polls.
  for (int i = 0; i < 8; ++i) send(first, large);
  ASSERT_TRUE(wait(c.pause({first})));
  send(second, "b");
  EXPECT_THAT(drain(c), ElementsAre("b"));
  ASSERT_TRUE(wait(c.resume({first})));
  EXPECT_EQ(drain(c).size(), 8U);
  EXPECT_TRUE(wait(p.close()));
  EXPECT_TRUE(wait(c.close()));
}

class ClientPrefetch : public ClientPolls {
 protected:
  static constexpr std::size_t record_bytes = 10'000;
  static constexpr std::size_t bytes_max = 5 * record_bytes;
  /// A record a fetch.
  consumer make_small() { return make_consumer({.partition_fetch_max_bytes = 1, .prefetch_bytes_max = bytes_max}); }
  void fill(const topic_partition& of, char with, int count) {
    for (int i = 0; i < count; ++i) append(of, std::string(record_bytes, with));
  }
  std::size_t prefetched(consumer& of) { return wait(of.statistics()).value().prefetched_bytes; }
};

TEST_F(ClientPrefetch, StopsAtItsLimitUntilRecordsArePolled) {
  fill(first, 'a', 30);
  auto c = make_small();
  in.simulator().run_for(20s);
  EXPECT_GE(prefetched(c), bytes_max);
  EXPECT_LE(prefetched(c), bytes_max + record_bytes + 200);
  const std::size_t asked = in.cluster().count(api::fetch);
  in.simulator().run_for(20s);
  EXPECT_EQ(in.cluster().count(api::fetch), asked);
  EXPECT_EQ(drain(c).size(), 30U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPrefetch, BeginsAgainWhenAllThatItHoldsIsFromBehindWhatComesAgain) {
  fill(first, 'a', 20);
  auto c = make_small();
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  in.simulator().run_for(20s);
  // Nobody takes what this one brings, and it is full again behind that.
  static_cast<void>(c.poll(1s));
  in.simulator().run_for(20s);
  EXPECT_THAT(values(wait(c.poll(10s))), ElementsAre("aaaaaaaa"));
  EXPECT_EQ(drain(c).size(), 19U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientPrefetch, GivesUpWhatAPausedPartitionHoldsAndFetchesItAgain) {
  fill(first, 'a', 10);
  auto c = make_small();
  in.simulator().run_for(20s);
  ASSERT_GE(prefetched(c), bytes_max);
  ASSERT_TRUE(wait(c.pause({first})));
  fill(second, 'b', 10);
  EXPECT_THAT(drain(c), ::testing::AllOf(::testing::SizeIs(10), ::testing::Each("bbbbbbbb")));
  ASSERT_TRUE(wait(c.resume({first})));
  EXPECT_THAT(drain(c), ::testing::AllOf(::testing::SizeIs(10), ::testing::Each("aaaaaaaa")));
  EXPECT_TRUE(wait(c.close()));
}

}  // namespace
}  // namespace moldau::client
