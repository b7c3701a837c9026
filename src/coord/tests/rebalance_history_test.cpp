#include <gtest/gtest.h>

#include "coord/tests/consumer_driver.hpp"
#include "coord/tests/driver.hpp"

namespace moldau::coord {
namespace {

using reason_totals = std::map<rebalance_reason, std::uint64_t>;

TEST(RebalanceHistory, AGroupKeepsRebalancingUntilItIsQuiet) {
  rebalance_history history;
  for (std::int64_t at_ms = 0; at_ms < 100'000; at_ms += 10'000) {
    EXPECT_FALSE(history.report(at_ms).keeps_rebalancing);
    history.add({rebalance_reason::joined, "m", std::string(1000, 'c')}, true, at_ms);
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
