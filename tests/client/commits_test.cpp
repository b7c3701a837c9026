#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "tests/client/partitions.hpp"
#include "tests/client/playground.hpp"

/// Commits of a consumer that assigns its partitions itself: what goes on though nobody waits for it.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::Pair;

class ClientCommits : public ::testing::Test {
 protected:
  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  consumer make_consumer(consumer_options options) {
    options.client = in.to_cluster();
    options.group_id = "g";
    auto out = consumer::make(std::move(options)).value();
    EXPECT_TRUE(wait(out.assign(std::map<topic_partition, offset>{{first, offset(0)}})));
    return out;
  }
  static std::map<topic_partition, committed_offset> at(std::int64_t place) {
    return {{first, {.offset = offset(place), .metadata = {}}}};
  }

  playground in{{.topics = {{.name = "t"}}}};
};

TEST_F(ClientCommits, OfBeforeACloseAreCarriedOut) {
  auto c = make_consumer({.auto_commit = false});
  static_cast<void>(c.commit(at(1)));
  static_cast<void>(c.commit(at(2)));
  EXPECT_TRUE(wait(c.close()));
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(2))));
}

TEST_F(ClientCommits, AreNotTriedAgainOnceTheirCallerHasGivenUp) {
  auto c = make_consumer({.auto_commit = false});
  in.cluster().inject({.of = api::offset_commit, .times = 1000, .code = errc::coordinator_load_in_progress});
  const auto late = wait(c.commit(at(1)).within(1s));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, errc::timed_out);
  in.simulator().run_for(1s);
  const std::size_t tried = in.cluster().count(api::offset_commit);
  EXPECT_GT(tried, 1U);
  in.simulator().run_for(10s);
  EXPECT_EQ(in.cluster().count(api::offset_commit), tried);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientCommits, DontWaitForAllBeforeThemWhileNoneIsTaken) {
  auto c = make_consumer({.auto_commit = false});
  in.cluster().inject({.of = api::offset_commit, .times = 1'000'000, .code = errc::coordinator_load_in_progress});
  const auto before = in.world().now();
  for (int i = 1; i <= 10; ++i) static_cast<void>(c.commit(at(i)));
  EXPECT_FALSE(wait(c.commit(at(11))));
  EXPECT_LE(in.world().now() - before, 2min) << "a call has one minute, and so has the one before it";
  in.cluster().clear_faults();
  EXPECT_TRUE(wait(c.commit(at(12))));
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(12))));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientCommits, ThatWaitAreMergedAndTheLastOneWins) {
  auto c = make_consumer({.auto_commit = false});
  int succeeded = 0;
  for (int i = 1'000; i > 0; --i) c.commit(at(i)).then([&](const result<void>& done) { succeeded += done ? 1 : 0; });
  EXPECT_TRUE(wait(c.close()));
  EXPECT_EQ(succeeded, 1'000);
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(1))));
  EXPECT_LT(in.cluster().count(api::offset_commit), 100U);
}

TEST_F(ClientCommits, ThatAreMergedKeepTheirOwnOutcomes) {
  auto c = make_consumer({.auto_commit = false});
  in.cluster().inject({.what = fault::kind::delay, .of = api::offset_commit, .by = 1s});
  static_cast<void>(c.commit(at(1)));
  auto good = c.commit(at(2));
  auto unknown = c.commit({{topic_partition{"missing", partition_id(0)}, committed_offset{.offset = offset(1)}}});
  auto cancelled = c.commit(at(3));
  cancelled.cancel();
  EXPECT_TRUE(wait(std::move(good)));
  EXPECT_EQ(wait(std::move(unknown)).error().code, errc::unknown_topic_or_partition);
  EXPECT_TRUE(wait(c.close()));
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(2))));
}

TEST_F(ClientCommits, AreMadeByUnsubscribeAndByAnAssignThatDropsThePartition) {
  auto c = make_consumer({});
  ASSERT_TRUE(in.cluster().append(first, {.value = "a"}));
  ASSERT_EQ(wait(c.poll(1s)).value().records(), 1U);
  ASSERT_TRUE(wait(c.unsubscribe()));
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(1))));
  EXPECT_EQ(wait(c.poll(1s)).value().records(), 0U);

  ASSERT_TRUE(in.cluster().append(first, {.value = "b"}));
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  ASSERT_EQ(wait(c.poll(1s)).value().records(), 1U);
  in.cluster().inject({.of = api::offset_commit, .times = 3, .code = errc::coordinator_load_in_progress});
  ASSERT_TRUE(wait(c.assign(std::vector<topic_partition>())));
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  EXPECT_EQ(wait(c.position(first)).value(), offset(2));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientCommits, AreNotPutOffByFrequentAssigns) {
  auto c = make_consumer({});
  ASSERT_TRUE(in.cluster().append(first, {.value = "a"}));
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(wait(c.assign(std::vector{first})));
    ASSERT_TRUE(wait(c.poll(1s)));
  }
  EXPECT_THAT(in.cluster().committed("g"), ElementsAre(Pair(first, offset(1))));
  EXPECT_TRUE(wait(c.close()));
}

/// A group without members forgets what isn't committed for long.
TEST_F(ClientCommits, AreRepeatedThoughNothingNewIsRead) {
  auto c = make_consumer({.auto_commit_interval_ms = 1'000});
  ASSERT_EQ(wait(c.poll(3s)).value().ends.size(), 1U);
  auto waiting = c.poll(1h);
  in.simulator().run_for(10s);
  EXPECT_FALSE(waiting.is_ready());
  EXPECT_GE(in.cluster().count(api::offset_commit), 5U);
  EXPECT_TRUE(wait(c.close()));
}

}  // namespace
}  // namespace moldau::client
