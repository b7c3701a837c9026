#include "server/broker/lifecycle.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "core/base/assert.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker {
namespace {

class LifecycleTest : public ::testing::Test {
 protected:
  moldau::testing::sim::simulator world_{1};
  std::vector<std::string> fatal_;
  int given_up_ = 0;
  bool has_leader_ = true;
  lifecycle life_{world_.add_host("node").core(),
                  {.on_fatal = [this](const error& why) { fatal_.push_back(why.message); },
                   .on_given_up = [this] { ++given_up_; },
                   .has_quorum_leader = [this] { return has_leader_; }}};
};

TEST_F(LifecycleTest, ACleanStopGivesUpOnlyWhenItCloses) {
  using enum node_phase;
  for (const node_phase next : {recovering, joining, serving}) ASSERT_TRUE(life_.advance_start(next));
  EXPECT_FALSE(life_.is_ending());
  for (const node_phase next : {handing_over, draining}) life_.enter(next);
  EXPECT_TRUE(life_.is_ending());
  EXPECT_EQ(given_up_, 0);
  for (const node_phase next : {closing, stopped}) life_.enter(next);
  EXPECT_EQ(given_up_, 1);
}

TEST_F(LifecycleTest, RefusesToSkipTheHandoverWithoutAFailureOrToGoBack) {
  ASSERT_TRUE(life_.advance_start(node_phase::serving));
  EXPECT_THROW(life_.enter(node_phase::draining), base::broken_invariant);
  EXPECT_THROW(life_.enter(node_phase::recovering), base::broken_invariant);
  EXPECT_EQ(life_.phase(), node_phase::serving);
}

TEST_F(LifecycleTest, OnlyTheFirstFailureIsReportedAndEndsTheStart) {
  life_.fail_node({errc::io_error, "first"});
  life_.fail_node({errc::io_error, "second"});
  EXPECT_EQ(fatal_, std::vector<std::string>{"first"});
  EXPECT_EQ(given_up_, 1);
  EXPECT_EQ(life_.advance_start(node_phase::recovering).error().message, "first");
}

TEST_F(LifecycleTest, ACancelledStartDoesNotGoOn) {
  life_.enter(node_phase::cancelled);
  EXPECT_EQ(given_up_, 1);
  EXPECT_EQ(life_.advance_start(node_phase::serving).error().code, errc::closed);
}

TEST_F(LifecycleTest, ARequestedStopEndsTheStartOnlyWithoutAController) {
  life_.request_stop();
  EXPECT_TRUE(life_.check_waiting());
  has_leader_ = false;
  EXPECT_FALSE(life_.check_waiting());
}

}  // namespace
}  // namespace moldau::broker
