#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "server/coord/tests/consumer_driver.hpp"
#include "server/coord/tests/driver.hpp"

namespace moldau::coord {
namespace {

using reason_totals = std::map<rebalance_reason, std::uint64_t>;

TEST(RebalanceHistory, AGroupKeepsRebalancingUntilItIsQuiet) {
  rebalance_history history;
  for (std::int64_t at_ms = 0; at_ms < 100'000; at_ms += 10'000) {
    EXPECT_FALSE(history.report(at_ms).keeps_rebalancing);
    history.add({rebalance_reason::rejoined, "m", std::string(1000, 'c')}, true, at_ms);
  }
  const wire::rebalance_report busy = wire::rebalance_report::decode(history.report(100'000).encode());
  EXPECT_TRUE(busy.keeps_rebalancing);
  ASSERT_EQ(busy.causes.size(), 5U);
  EXPECT_EQ(busy.causes.front().age_ms, 10'000);
  EXPECT_EQ(busy.causes.front().client_id.size(), 200U);
  EXPECT_FALSE(history.report(300'000).keeps_rebalancing);
  EXPECT_EQ(history.report(300'000).count, 10);
  EXPECT_EQ(history.report(720'000).count, 0);
  EXPECT_TRUE(history.report(720'000).causes.empty());
}

/// All members have one client id and host, as the processes of one machine do by default.
struct timed_history {
  rebalance_history history = {};
  std::int64_t now_ms = 0;

  /// Returns whether the group keeps rebalancing afterwards.
  bool add(std::int64_t seconds_later, rebalance_reason reason, int member, const std::string& detail = {}) {
    now_ms += seconds_later * 1000;
    history.add({reason, std::to_string(member), "rdkafka", "/10.0.0.1", detail}, true, now_ms);
    return history.report(now_ms).keeps_rebalancing;
  }
};

TEST(RebalanceHistory, ASlowMemberWithDefaultTimeoutsIsNamedAtItsSecondDeparture) {
  using enum rebalance_reason;
  for (const std::string detail : {"", "consumer poll timeout has expired."}) {
    timed_history on;
    EXPECT_FALSE(on.add(0, left, 0, detail));
    EXPECT_FALSE(on.add(5, joined, 1));
    for (int member = 1; member < 20; ++member) {
      ASSERT_TRUE(on.add(303, left, member, detail));
      ASSERT_TRUE(on.add(5, joined, member + 1));
      const wire::rebalance_report report = on.history.report(on.now_ms + 302'000);
      ASSERT_TRUE(report.keeps_rebalancing);
      EXPECT_EQ(report.causes.front().member_id, std::to_string(member));
      EXPECT_TRUE(report.causes.front().text.contains("max.poll.interval.ms")) << report.causes.front().text;
    }
    EXPECT_FALSE(on.history.report(on.now_ms + 480'000).keeps_rebalancing);
  }
}

TEST(RebalanceHistory, AMemberThatIsKilledAndRestartsAtOnceLoops) {
  using enum rebalance_reason;
  timed_history on;
  on.add(0, joined, 0);
  for (int member = 0; member < 5; ++member) {
    on.add(100, joined, member + 1);
    EXPECT_EQ(on.add(43, session_timeout, member), member >= 2);
  }
  EXPECT_EQ(on.history.report(on.now_ms).causes.front().reason, "session_timeout");
}

TEST(RebalanceHistory, ADeploymentItsRollbackAndItsFixAreNoLoop) {
  using enum rebalance_reason;
  for (const int size : {1, 3, 40}) {
    for (const int step_seconds : {1, 20, 60}) {
      for (const rebalance_reason end : {left, session_timeout}) {
        timed_history on;
        for (int member = 0; member < 3 * size; ++member) {
          ASSERT_FALSE(on.add(member % size == 0 ? 120 : step_seconds, end, member));
          ASSERT_FALSE(on.add(step_seconds, joined, member + size));
          ASSERT_FALSE(on.add(0, rejoined, member + size, "need to revoke partitions and re-join"));
        }
        for (int task = 0; task < 20; ++task) ASSERT_FALSE(on.add(5, rejoined, 0, "a warm-up has caught up"));
      }
    }
  }
}

TEST(RebalanceHistory, ChangesOfConnectorsAreNoLoop) {
  for (const std::string type : {"connect", "consumer"}) {
    testing::driver on({.initial_rebalance_delay_ms = 0});
    std::string first;
    std::string second;
    on.join_with_new_id({.type = type}, first);
    on.join_with_new_id({.type = type}, second);
    on.join({.member = first, .type = type});
    for (int change = 0; change < 25; ++change) {
      const std::string metadata = std::to_string(change);
      on.join({.member = first, .metadata = metadata, .type = type});
      on.join({.member = second, .metadata = metadata, .type = type});
    }
    const wire::rebalance_report report = on->find_rebalances("g")->report(on.clock_ms);
    EXPECT_GE(report.count, 25);
    EXPECT_EQ(report.keeps_rebalancing, type == "consumer");
  }
}

TEST(RebalanceHistory, AJobThatRunsOftenDoesNotKeepRebalancing) {
  testing::driver on({.initial_rebalance_delay_ms = 0});
  for (int run = 0; run < 20; ++run) {
    std::string id;
    on.join_with_new_id({}, id);
    on.leave({{.id = id}});
  }
  const rebalance_history& history = *on->find_rebalances("g");
  EXPECT_EQ(history.totals(),
            (reason_totals{{rebalance_reason::first_member, 20}, {rebalance_reason::last_member, 20}}));
  EXPECT_FALSE(history.report(on.clock_ms).keeps_rebalancing);
}

TEST(RebalanceHistory, NamesAClassicMemberThatPolledLateOrFellSilent) {
  testing::driver on({.initial_rebalance_delay_ms = 0});
  const auto latest = [&] { return on->find_rebalances("g")->report(on.clock_ms).causes.at(0); };
  std::string id;
  on.join_with_new_id({}, id);
  on.leave({{.id = id, .reason = "consumer poll timeout has expired."}});
  EXPECT_EQ(latest().reason, "poll_timeout");
  EXPECT_EQ(latest().member_id, id);

  on.join_with_new_id({}, id);
  on.advance(10'000);
  EXPECT_EQ(latest().reason, "session_timeout");
  EXPECT_EQ(latest().member_id, id);
  EXPECT_EQ(latest().client_id + latest().host, "client/10.0.0.1");
}

TEST(RebalanceHistory, CountsEachEpochOfAConsumerGroupButNoHeartbeat) {
  testing::consumer_driver on;
  on.set_topic("t", 4);
  on.beat({"a"});
  on.beat({"b"});
  on.beat({"a", 2});
  on.beat({"b", -1});
  const rebalance_history& history = *on->find_rebalances("g");
  EXPECT_EQ(
      history.totals(),
      (reason_totals{{rebalance_reason::first_member, 1}, {rebalance_reason::joined, 1}, {rebalance_reason::left, 1}}));
  EXPECT_EQ(history.report(on.clock_ms).causes.at(0).member_id, "b");
}

}  // namespace
}  // namespace moldau::coord
