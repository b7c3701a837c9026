// The limit of unsynced bytes, with writers that append as fast as they are allowed.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

using namespace std::chrono_literals;

class UnsyncedLimit : public ::testing::Test, public journal_rig {
 protected:
  static constexpr std::uint64_t megabyte = 1'000'000;

  void SetUp() override { start(); }
  void set_bandwidth(std::uint64_t bytes_per_second) { host.disk().faults().bytes_per_second = bytes_per_second; }

  /// Appends batches of 100 KB to a log, at most at that rate.
  rt::task<void> flood(int p, std::uint64_t bytes, std::uint64_t bytes_per_second) {
    const std::string value(100'000, 'x');
    rt::world& world = host.core(0);
    ++flooding_;
    for (std::uint64_t sent = 0; sent < bytes; sent += value.size()) {
      const rt::time_point begun = world.now();
      if (at(p).must_wait_for_disk(value.size())) {
        EXPECT_TRUE(co_await at(p).limit().await_turn());
        waited_ += world.now() - begun;
      }
      if (!at(p).append_as_leader(one_record(value), leader_epoch(0))) break;
      backlog_max_ = std::max(backlog_max_, host.disk().backlog_bytes());
      co_await world.sleep_for(std::chrono::microseconds(value.size() * 1'000'000 / bytes_per_second));
    }
    --flooding_;
  }

  int flooding_ = 0;
  rt::duration waited_{};
  std::uint64_t backlog_max_ = 0;
};

TEST_F(UnsyncedLimit, FollowsTheDisksBandwidthAndKeepsItBusy) {
  set_bandwidth(10 * megabyte);
  const rt::duration begun = simulator.now();
  simulator.run(host, flood(0, 60 * megabyte, 100 * megabyte));
  EXPECT_GT(backlog_max_, 6 * megabyte);
  EXPECT_LT(backlog_max_, 12 * megabyte);
  EXPECT_GT(host.disk().completed_bytes(), 9 * megabyte * ((simulator.now() - begun) / 1ms) / 1000);
}

TEST_F(UnsyncedLimit, DoesNotDelayABurstOnAFastDiskAtTheStartOrAfterAPause) {
  set_bandwidth(300 * megabyte);
  for (int burst = 0; burst < 2; ++burst) {
    simulator.run(host, flood(0, 30 * megabyte, 500 * megabyte));
    EXPECT_EQ(waited_, 0s) << burst;
    simulator.run_for(1min);
  }
}

TEST_F(UnsyncedLimit, TellsALastingOverloadFromABurst) {
  set_bandwidth(10 * megabyte);
  for (const rt::duration pause : {3s, 3s, 60s, 60s}) {
    simulator.run(host, flood(0, 8 * megabyte, 500 * megabyte));
    EXPECT_GT(std::exchange(waited_, {}), 0s);
    EXPECT_FALSE(at(0).limit().is_overload_lasting());
    simulator.run_for(pause);
  }
  simulator.run(host, flood(0, 60 * megabyte, 500 * megabyte));
  EXPECT_TRUE(at(0).limit().is_overload_lasting());
  simulator.run_for(10s);
  EXPECT_FALSE(at(0).limit().is_overload_lasting());
}

TEST_F(UnsyncedLimit, FallsWhileTheSyncOfASlowedDiskIsStillRunning) {
  set_bandwidth(300 * megabyte);
  simulator.run(host, flood(0, 20 * megabyte, 500 * megabyte));
  set_bandwidth(megabyte / 10);
  host.spawn(flood(0, 50 * megabyte, 5 * megabyte));
  simulator.run_for(3s);
  const offset end = at(0).log_end();
  simulator.run_for(10s);
  EXPECT_EQ(at(0).log_end(), end);
  set_bandwidth(300 * megabyte);
  EXPECT_TRUE(simulator.run_until([&] { return flooding_ == 0; }, 10s));
}

TEST_F(UnsyncedLimit, SharesTheDiskAndLetsAQuietLogPass) {
  set_bandwidth(4 * megabyte);
  host.spawn(flood(0, 100 * megabyte, 100 * megabyte));
  simulator.run_for(1500ms);
  EXPECT_TRUE(at(2).must_wait_for_disk(100'000));
  EXPECT_FALSE(at(2).must_wait_for_disk(10'000));
  host.spawn(flood(1, 2 * megabyte, 100 * megabyte));
  EXPECT_TRUE(simulator.run_until([&] { return at(1).log_end() == offset(20); }, 3s));
}

TEST_F(UnsyncedLimit, ReleasesItsWritersWhenTheDirectoryFails) {
  set_bandwidth(1000);
  host.spawn(flood(0, 100 * megabyte, 100 * megabyte));
  simulator.run_for(1s);
  ASSERT_EQ(manager->load_of(0).waiting_writers, 1);
  manager->fail_directory(0, {errc::io_error, "broken"});
  EXPECT_TRUE(simulator.run_until([&] { return flooding_ == 0; }, 10ms));
  EXPECT_EQ(manager->load_of(0).waiting_writers, 0);
  // The manager's work on the failed directory is queued behind the slow sync, and must end before the rig does.
  set_bandwidth(0);
  simulator.run_for(1s);
}

TEST_F(UnsyncedLimit, ForgetsAWriterThatGivesUp) {
  set_bandwidth(1000);
  host.spawn(flood(0, 5 * megabyte, 100 * megabyte));
  simulator.run_for(1s);
  int checks = 0;
  EXPECT_FALSE(simulator.run(host, at(1).limit().await_turn([&] { return ++checks == 3; })));
  set_bandwidth(0);
  EXPECT_TRUE(simulator.run_until([&] { return flooding_ == 0; }, 1s));
}

/// Eight cores share a directory, and the test ends their rounds itself.
class SharedUnsyncedLimit : public ::testing::Test {
 protected:
  static constexpr std::uint64_t batch_bytes = 100'000;

  SharedUnsyncedLimit() {
    for (unsigned core = 0; core < host.core_count(); ++core) {
      limits.emplace_back(host.core(core), 1s).share_directory(load);
    }
    simulator.run_for(1min);
  }

  /// Appends on each core until it must wait, and returns the total.
  std::uint64_t fill() {
    std::uint64_t total = 0;
    for (unsynced_limit& limit : limits) {
      for (std::uint64_t bytes = 0; !limit.must_wait(bytes + batch_bytes); bytes += batch_bytes) {
        limit.update_log(bytes, bytes + batch_bytes);
        total += batch_bytes;
      }
    }
    return total;
  }

  sim::simulator simulator{1, sim::calm()};
  sim::host& host = simulator.add_host("broker", 8);
  directory_load load;
  std::deque<unsynced_limit> limits;
};

TEST_F(SharedUnsyncedLimit, CountsTheDiskOnceAlthoughEachCoreHasMeasuredItAlone) {
  for (unsynced_limit& limit : limits) {
    const rt::time_point since = host.core(0).now();
    simulator.run_for(10ms);
    limit.end_round(1'000'000, since);
  }
  const std::uint64_t total = fill();
  EXPECT_GT(total, 95'000'000U);
  EXPECT_LT(total, 110'000'000U);
}

TEST_F(SharedUnsyncedLimit, AddsUpTheRatesOfCoresThatWriteSideBySide) {
  for (int round = 0; round < 30; ++round) {
    const rt::time_point since = host.core(0).now();
    simulator.run_for(80ms);
    for (unsynced_limit& limit : limits) limit.end_round(1'000'000, since);
  }
  const std::uint64_t total = fill();
  EXPECT_GT(total, 90'000'000U);
  EXPECT_LT(total, 110'000'000U);
}

}  // namespace
}  // namespace moldau::storage::tests
