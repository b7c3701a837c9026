// Followers that fetch while they sync, in a whole cluster.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// The first node leads "t". The third one's syncs take 50 ms, and a waiting fetch ends only after 10 s.
class FetchAheadTest : public ::testing::Test {
 protected:
  void SetUp() override {
    brokers_.emplace(world_, 3, "replica.fetch.wait.max.ms=10000\n" + more_properties_, found_);
    operator_.emplace(world_, *brokers_, found_);
    brokers_->start();
    ASSERT_EQ(operator_->perform(operator_->create_topic("t", {0, 1, 2}, {})), errc::none);
    brokers_->live(1s);
    set_sync_time(50ms);
    // The follower learns that its lane is busy, and opens the connection for its reports.
    start_writes(50, 10ms);
    finish_writes();
  }
  void TearDown() override {
    EXPECT_THAT(found_.first(), ::testing::IsEmpty());
    if (HasFailure()) fmt::print("{}\n", world_.report(60));
    for (const auto& host : world_.hosts()) host->kill();
  }

  void set_sync_time(rt::duration time) { brokers_->at(2).host().disk().faults().sync_latency = {time, time}; }
  replica::partition& leader() { return *brokers_->find_replica(0, "t", partition_id(0)); }
  storage::log& slow_log() { return brokers_->find_replica(2, "t", partition_id(0))->log(); }

  void start_writes(int count, rt::duration apart, std::size_t value_bytes = 100) {
    longest_write_ = {};
    unfinished_ += count;
    for (int i = 0; i < count; ++i) operator_->host().spawn(write_after(i * apart, value_bytes));
  }
  rt::task<void> write_after(rt::duration delay, std::size_t value_bytes) {
    co_await operator_->host().core().sleep_for(delay);
    const rt::duration begun = world_.now();
    EXPECT_EQ(co_await operator_->write("t", "key", std::string(value_bytes, 'v'), 20'000), errc::none);
    longest_write_ = std::max(longest_write_, world_.now() - begun);
    --unfinished_;
  }
  /// Checks after every event that nothing is committed before the slow follower has synced it. Returns the most
  /// responses that this follower has appended during one sync.
  std::size_t finish_writes() {
    std::size_t most = 0;
    offset synced = no_offset;
    std::set<offset> ends;
    bool is_committed_early = false;
    EXPECT_TRUE(world_.run_until(
        [&] {
          is_committed_early = is_committed_early || leader().high_watermark() > slow_log().synced_end();
          if (std::exchange(synced, slow_log().synced_end()) != slow_log().synced_end()) ends.clear();
          if (slow_log().log_end() > synced) ends.insert(slow_log().log_end());
          most = std::max(most, ends.size());
          return unfinished_ == 0;
        },
        2min));
    EXPECT_FALSE(is_committed_early);
    return most;
  }

  std::string more_properties_ = "moldau.replica.fetch.ahead.min.bytes=0\n";
  testing::sim::simulator world_{3, testing::sim::calm()};
  verdict found_;
  std::optional<broker_group> brokers_;
  std::optional<cluster_operator> operator_;
  int unfinished_ = 0;
  rt::duration longest_write_{};
};

TEST_F(FetchAheadTest, AFollowerReceivesDuringItsSyncAndReportsTheSyncAtOnce) {
  start_writes(50, 10ms);
  EXPECT_GE(finish_writes(), 4U);
  // The sync under way, and the record's own.
  EXPECT_LT(longest_write_, 120ms);
}

TEST_F(FetchAheadTest, AFollowerThatIsAlwaysSyncingStaysInSync) {
  const std::int32_t epoch = leader().state().partition_epoch;
  start_writes(2500, 20ms);
  finish_writes();
  EXPECT_EQ(leader().state().partition_epoch, epoch);
}

TEST_F(FetchAheadTest, AFollowerDoesNotFetchAheadAfterAnIsolatedWrite) {
  brokers_->live(1s);
  start_writes(1, 0ms);
  ASSERT_TRUE(world_.run_until([&] { return slow_log().log_end() > slow_log().synced_end(); }, 1s));
  start_writes(1, 0ms);
  EXPECT_EQ(finish_writes(), 1U);
}

TEST_F(FetchAheadTest, AFollowerLimitsItsUnsyncedRecords) {
  set_sync_time(500ms);
  start_writes(100, 5ms, 200'000);
  std::int64_t most = 0;
  ASSERT_TRUE(world_.run_until(
      [&] {
        most = std::max(most, slow_log().log_end() - slow_log().synced_end());
        return unfinished_ == 0;
      },
      2min));
  EXPECT_GT(most, 5);
  // The lane's share: a twelfth of the default memory, for two leaders and two cores.
  EXPECT_LE(most * 200'000, (256 << 20) / 12 / 4);
}

TEST_F(FetchAheadTest, WritesGoOnWhenTheConnectionsAreCut) {
  start_writes(50, 10ms);
  world_.run_for(200ms);
  world_.net().cut(brokers_->at(0).host(), brokers_->at(2).host());
  finish_writes();
  EXPECT_LT(longest_write_, 500ms);
  brokers_->live(1s);
  start_writes(100, 10ms);
  EXPECT_GE(finish_writes(), 4U);
}

class FetchAheadLimitTest : public FetchAheadTest {
 protected:
  FetchAheadLimitTest() { more_properties_ += "max.connections=15\n"; }
};

TEST_F(FetchAheadLimitTest, ALeaderWithATightLimitKeepsItsConnectionsForFetches) {
  start_writes(10, 10ms);
  EXPECT_EQ(finish_writes(), 1U);
}

class FetchAheadSizeTest : public FetchAheadTest {
 protected:
  FetchAheadSizeTest() { more_properties_ = "moldau.replica.fetch.ahead.min.bytes=8192\n"; }
};

TEST_F(FetchAheadSizeTest, AFollowerFetchesAheadOnlyAfterLargeBatches) {
  start_writes(50, 10ms);
  EXPECT_EQ(finish_writes(), 1U);
  start_writes(50, 10ms, 16'000);
  EXPECT_GE(finish_writes(), 4U);
}

}  // namespace
}  // namespace moldau::scenarios
