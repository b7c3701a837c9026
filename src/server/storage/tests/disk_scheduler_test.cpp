#include "server/storage/disk_scheduler.hpp"

#include <chrono>
#include <functional>

#include "server/storage/background_share.hpp"
#include "server/storage/tests/rig.hpp"
#include "server/storage/tests/slow_syncs.hpp"

namespace moldau::storage::tests {
namespace {

using namespace std::chrono_literals;

/// A disk with one sync after the other, in steps of a millisecond.
class BackgroundShareTest : public ::testing::Test {
 protected:
  static constexpr double largest = 4;
  using latency_of_share = std::function<rt::duration(double)>;

  /// Returns how many jobs have started. Without a latency there are no syncs.
  int run_for(rt::duration time, const latency_of_share& latency, bool has_jobs = true) {
    int started = 0;
    for (const rt::time_point end = now + time; now < end; now += 1ms) {
      if (sync_begun && now >= sync_end) share.end_sync(*std::exchange(sync_begun, std::nullopt), now);
      if (!sync_begun && latency) {
        share.begin_sync(now);
        sync_begun = now;
        sync_end = now + latency(has_jobs ? share.value() : 0);
      }
      if (has_jobs && share.try_start_job(now) == rt::duration::zero()) {
        share.end_job(now - job_time, now);
        ++started;
      }
    }
    return started;
  }
  static latency_of_share always(rt::duration latency) {
    return [latency](double) { return latency; };
  }

  background_share share{largest};
  rt::duration job_time = 10ms;
  rt::time_point now{1h};
  std::optional<rt::time_point> sync_begun;
  rt::time_point sync_end;
};

TEST_F(BackgroundShareTest, JobsDoNotPauseOnADiskWithoutSyncs) {
  EXPECT_EQ(run_for(1s, nullptr), 1000);
}

TEST_F(BackgroundShareTest, OneSlowedSyncASecondDoesNotHoldJobsBack) {
  run_for(3s, always(2ms), false);
  run_for(1s, nullptr, false);
  int started = 0;
  for (int second = 0; second < 10; ++second) {
    started += run_for(1ms, always(60ms));
    started += run_for(999ms, nullptr);
  }
  EXPECT_EQ(started, 10'000);
  run_for(500ms, always(60ms));
  EXPECT_LT(run_for(100ms, always(60ms)), 20) << "steady writers come first again";
}

TEST_F(BackgroundShareTest, JobsGetTheWholeDiskIfTheyDoNotSlowItsSyncs) {
  run_for(3s, always(30ms), false);
  run_for(3s, always(30ms));
  EXPECT_EQ(run_for(1s, always(30ms)), 1000);
}

TEST_F(BackgroundShareTest, SettlesWhereSyncsBeginToSlowDown) {
  const auto saturates_at_one = [](double used) { return used > 1 ? 40ms : 2ms; };
  run_for(3s, saturates_at_one, false);
  for (int i = 0; i < 200; ++i) {
    run_for(50ms, saturates_at_one);
    ASSERT_LE(share.value(), 1.25) << i;
  }
  // One job of 10 ms at a time would be a thousand.
  EXPECT_GT(run_for(10s, saturates_at_one), 400);
}

TEST_F(BackgroundShareTest, OneJobAtATimeMayDelayASyncByItsOwnDuration) {
  job_time = 25ms;
  // The disk serves one request after the other, so the share is the chance that a sync waits for a job.
  double collisions = 0;
  const auto serial_disk = [&](double used) {
    const int jobs_ahead = static_cast<int>(collisions += used);
    collisions -= jobs_ahead;
    return 4ms + jobs_ahead * job_time;
  };
  run_for(3s, serial_disk, false);
  // Without pauses, one reader would run 400 jobs.
  const int started = run_for(10s, serial_disk);
  EXPECT_GT(started, 200);
  EXPECT_LT(started, 400);
}

TEST_F(BackgroundShareTest, NeverReachesZeroThoughSyncsAndJobsGetEverSlower) {
  job_time = 1min;
  for (rt::duration latency = 10ms; latency < 1min; latency *= 4) {
    EXPECT_GE(run_for(3s, always(latency)), 3);
    EXPECT_GE(share.value(), background_share::smallest);
  }
}

TEST_F(BackgroundShareTest, RecoversIfSyncsAreSlowForAnotherReason) {
  run_for(3s, always(2ms), false);
  run_for(200ms, always(40ms));
  EXPECT_EQ(share.value(), background_share::smallest);
  run_for(10s, always(40ms));
  EXPECT_EQ(share.value(), largest);
}

TEST_F(BackgroundShareTest, RecoversWhenSyncsCeaseButNotWhileOneIsStuck) {
  run_for(3s, always(2ms), false);
  run_for(200ms, always(40ms));
  run_for(5s, always(5s));
  EXPECT_LT(share.value(), 1);
  run_for(3s, nullptr);
  EXPECT_EQ(share.value(), largest);
}

/// A log whose scheduler has just seen slow syncs and long jobs.
class SlowedDiskTest : public ::testing::Test {
 protected:
  void SetUp() override {
    rig.options.options.cleanup_compact = true;
    rig.options.options.segment_bytes = 100;
    ASSERT_TRUE(rig.open());
    for (const char* value : {"a", "b", "c"}) {
      ASSERT_TRUE(rig.append_synced(make_batch({.values = {value}, .keys = {"key"}})));
    }
    rig.simulator.run_for(5s);
    rig.host.disk().faults().resident = 0;
    report_slow_syncs(rig.simulator, rig.host, *rig.scheduler);
  }

  log_rig rig;
};

TEST_F(SlowedDiskTest, AJobWaitsForItsTurn) {
  const rt::duration begun = rig.simulator.now();
  rig.run(rig.scheduler->await_turn(rig.world()));
  const rt::duration took = rig.simulator.now() - begun;
  EXPECT_GT(took, 900ms);
  EXPECT_LT(took, background_share::pause_max + 10ms);
}

TEST_F(SlowedDiskTest, AFollowersColdReadPassesWaitingJobs) {
  for (int i = 0; i < 8; ++i) rig.host.spawn(run_background_job(rig.scheduler.get(), rig.world(), [] {}));
  rig.simulator.run_for(1ms);
  const rt::duration begun = rig.simulator.now();
  EXPECT_TRUE(rig.read_bytes({.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false}));
  EXPECT_LT(rig.simulator.now() - begun, 10ms);
}

TEST_F(SlowedDiskTest, CompactionWaitsForItsTurn) {
  const rt::duration begun = rig.simulator.now();
  const auto reached = rig.run([](log& of) -> rt::task<result<offset>> {
    of.set_high_watermark(of.log_end());
    co_return co_await of.compact({.first_dirty = offset(0), .first_uncleanable = offset(2)});
  }(*rig.log));
  EXPECT_EQ(reached, offset(2));
  EXPECT_GT(rig.simulator.now() - begun, 900ms);
}

TEST(DiskScheduler, LearnsOfSlowSyncsFromTheSyncGroup) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  int jobs = 0;
  rig.host.spawn([](log_rig& on, int& count) -> rt::task<void> {
    for (;; ++count) {
      co_await on.scheduler->await_turn(on.world());
      const rt::time_point begun = on.world().now();
      co_await on.world().sleep_for(5ms);
      on.scheduler->note_job(begun, on.world().now());
    }
  }(rig, jobs));
  const auto jobs_beside_appends = [&](rt::duration time) {
    const int before = jobs;
    for (const rt::duration end = rig.simulator.now() + time; rig.simulator.now() < end;) {
      EXPECT_TRUE(rig.append_synced(one_record("a")));
    }
    return jobs - before;
  };
  jobs_beside_appends(2s);
  EXPECT_GT(jobs_beside_appends(300ms), 50);
  rig.host.disk().faults().sync_latency = {50ms, 60ms};
  jobs_beside_appends(300ms);
  const int slowed = jobs_beside_appends(300ms);
  EXPECT_GT(slowed, 0);
  EXPECT_LT(slowed, 10);
}

}  // namespace
}  // namespace moldau::storage::tests
