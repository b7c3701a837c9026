// The choice between the journal and a log's own sync, and the pace at which a lane is filled.

#include <chrono>
#include <string>

#include "server/storage/disk_saturation.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

using namespace std::chrono_literals;

TEST(DiskSaturation, NeedsSyncsThatStayFarSlowerThanTheQuickest) {
  disk_saturation disk;
  rt::time_point now{};
  const auto is_saturated_after = [&](int syncs, rt::duration each) {
    for (int i = 0; i < syncs; ++i, now += each) disk.note_sync(now, now + each);
    return disk.queue_time() > 0ms;
  };
  EXPECT_FALSE(is_saturated_after(50, 20ms)) << "a disk with slow flushes";
  EXPECT_FALSE(is_saturated_after(50, 1ms));
  EXPECT_FALSE(is_saturated_after(1, 5s)) << "a hiccup";
  EXPECT_FALSE(is_saturated_after(50, 10ms)) << "a busy processor";
  EXPECT_TRUE(is_saturated_after(5, 40ms));
  EXPECT_FALSE(is_saturated_after(10, 1ms));
}

TEST(DiskSaturation, ProbesSeldomWhileTheDiskStaysSlow) {
  disk_saturation disk;
  rt::time_point now{};
  disk.note_sync(now, now + 1ms);
  int unsaturated = 0;
  for (int i = 0; i < 2000; ++i, now += 100ms) {
    disk.note_sync(now, now + 100ms);
    if (i >= 1000 && disk.queue_time() == 0ms) ++unsaturated;
  }
  EXPECT_GT(unsaturated, 0);
  EXPECT_LT(unsaturated, 20);
}

class SaturationBesideBacklog : public ::testing::Test {
 protected:
  /// Returns the number of these syncs after which the disk counted as saturated.
  int count_saturated(int syncs, rt::duration each, bool has_reads) {
    int count = 0;
    for (int i = 0; i < syncs; ++i, now_ += each) {
      disk_.begin_sync(now_);
      if (has_reads) disk_.note_job(now_, now_ + 30ms);
      disk_.end_sync(now_, now_ + each);
      if (disk_.queue_time() > 0ms) ++count;
    }
    return count;
  }

 private:
  disk_scheduler disk_{"/data", 4};
  rt::time_point now_{};
};

TEST_F(SaturationBesideBacklog, IsNotCausedByItsReads) {
  ASSERT_EQ(count_saturated(200, 2ms, false), 0);
  EXPECT_EQ(count_saturated(10, 32ms, true), 0);
}

TEST_F(SaturationBesideBacklog, BeginsWhenSyncsStaySlowAtTheSmallestShare) {
  ASSERT_EQ(count_saturated(200, 2ms, false), 0);
  EXPECT_GT(count_saturated(500, 100ms, true), 450);
}

TEST_F(SaturationBesideBacklog, LastsIfTheWritersCausedIt) {
  ASSERT_EQ(count_saturated(200, 2ms, false), 0);
  ASSERT_GT(count_saturated(100, 100ms, false), 0);
  EXPECT_GT(count_saturated(500, 130ms, true), 480);
}

/// Starts with a lane whose records can hold 64 KiB.
void start_with_large_lane(journal_rig& rig) {
  rig.options.storage.journal_bytes = 16U << 20U;
  rig.start();
  for (int i = 0; i < 100; ++i) {
    rig.append(i % journaled_logs, "warm");
    rig.simulator.run_for(5ms);
  }
  ASSERT_GT(rig.stats().journal_rounds, 0);
}

void let_syncs_take(journal_rig& rig, rt::duration time) {
  rig.host.disk().faults().sync_latency = {time, time};
  for (int i = 0; i < 40; ++i) rig.append(i % journaled_logs, "small");
}

bool goes_to_journal(journal_rig& rig, std::size_t bytes) {
  const auto before = rig.stats();
  rig.append(0, std::string(bytes, 'x'));
  return rig.stats().journal_rounds > before.journal_rounds && rig.stats().sync_rounds == before.sync_rounds;
}

TEST(SaturatedDisk, GetsMediumWritesOnlyOnceUntilItHasRecovered) {
  journal_rig rig;
  start_with_large_lane(rig);
  EXPECT_TRUE(goes_to_journal(rig, 40'000));
  let_syncs_take(rig, 80ms);
  EXPECT_FALSE(goes_to_journal(rig, 40'000));
  EXPECT_TRUE(goes_to_journal(rig, 16'000));
  EXPECT_TRUE(goes_to_journal(rig, 100));
  let_syncs_take(rig, 1ms);
  EXPECT_TRUE(goes_to_journal(rig, 40'000));
}

TEST(SaturatedDisk, LetsARoundGrowBeforeItChooses) {
  journal_rig rig;
  start_with_large_lane(rig);
  let_syncs_take(rig, 80ms);
  const auto before = rig.stats();
  for (int i = 0; i < 2 * journaled_logs; ++i) {
    rig.host.spawn([](journal_rig& in, int to) -> rt::task<void> {
      EXPECT_TRUE(co_await in.write(to, std::string(16'000, 'x')));
    }(rig, i % journaled_logs));
    rig.simulator.run_for(1ms);
  }
  rig.simulator.run_for(1s);
  EXPECT_EQ(rig.stats().sync_rounds, before.sync_rounds + 1);
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds);
}

/// Appends without waiting for the sync.
void append_at_once(journal_rig& rig, int to, std::size_t bytes) {
  rig.simulator.run(rig.host, [](log& into, std::size_t size) -> rt::task<void> {
    EXPECT_TRUE(into.append_as_leader(one_record(std::string(size, 'x')), leader_epoch(0)));
    co_return;
  }(rig.at(to), bytes));
}

TEST(SaturatedDisk, SmallAppendsDoNotKeepALogFromABusyJournal) {
  journal_rig rig;
  start_with_large_lane(rig);
  let_syncs_take(rig, 80ms);
  const std::size_t before = rig.acknowledged.at(0).size();
  append_at_once(rig, 1, 10);
  rig.simulator.run_for(1ms);
  rig.host.spawn(
      [](journal_rig& in) -> rt::task<void> { EXPECT_TRUE(co_await in.write(0, std::string(9000, 'x'))); }(rig));
  // Log 1 keeps the journal busy, and log 2 the rounds of own syncs.
  for (int i = 0; i < 30; ++i) {
    append_at_once(rig, 0, 10);
    append_at_once(rig, 1, 10);
    if (i % 4 == 0) append_at_once(rig, 2, 30'000);
    rig.simulator.run_for(10ms);
  }
  EXPECT_GT(rig.acknowledged.at(0).size(), before);
}

TEST(SaturatedDisk, ReturnsToTheJournalIfOnlyItsOwnSyncsWereSlow) {
  constexpr int logs = 8;
  journal_rig rig;
  rig.options.storage.journal_bytes = 64U << 20U;
  rig.start();
  for (int p = journaled_logs; p < logs; ++p) {
    ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->create("t", partition_id(p), rig.id)));
  }
  rig.host.disk().faults().sync_latency = {5ms, 5ms};
  for (int i = 0; i < 2; ++i) rig.append(0, "small");
  const auto write_bursts = [&](int count) {
    for (int i = 0; i < count; ++i) {
      for (int p = 0; p < logs; ++p) append_at_once(rig, p, 25'000);
      rig.simulator.run_for(200ms);
    }
  };
  write_bursts(100);
  const auto before = rig.stats();
  write_bursts(10);
  EXPECT_EQ(rig.stats().sync_rounds, before.sync_rounds);
  EXPECT_GE(rig.stats().journal_rounds, before.journal_rounds + 10);
}

/// Writes batches of every size that the rounds tell apart, and now and then rolls.
rt::task<void> write_mixed_sizes(journal_rig& rig, int to, int& running) {
  sim::random_source& random = rig.simulator.random();
  for (int i = 0; i < 20; ++i) {
    const std::size_t size = 1 + random.below(random.chance(0.1) ? 300'000 : 20'000);
    if (!co_await rig.write(to, std::string(size, static_cast<char>('a' + i)))) break;
    if (random.chance(0.02)) rig.at(to).roll();
    co_await rig.host.core(0).sleep_for(std::chrono::milliseconds(random.below(20)));
  }
  --running;
}

TEST(SaturatedDisk, KeepsAcknowledgedRecordsThroughPowerCutsAndDiskErrors) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    journal_rig rig(seed);
    start_with_large_lane(rig);
    let_syncs_take(rig, 40ms);
    int running = 3 * journaled_logs;
    for (int i = 0; i < 3 * journaled_logs; ++i) rig.host.spawn(write_mixed_sizes(rig, i % journaled_logs, running));
    rig.simulator.run_for(std::chrono::milliseconds(rig.simulator.random().below(1000)));
    if (seed % 4 == 1) rig.host.disk().crash_at_change(1 + seed % 7);
    if (seed % 4 == 2) rig.host.disk().fail_nth(sim::disk_op::sync, 1 + seed % 7);
    if (seed % 4 == 3) rig.host.disk().fail_next_writeback();
    rig.simulator.run_until([&] { return running == 0 || !rig.host.running(); }, 1min);
    ASSERT_TRUE(running == 0 || !rig.host.running());
    // The manager hears of a failure after the writers.
    rig.simulator.run_for(1s);
    EXPECT_EQ(rig.has_failed, seed % 4 >= 2);
    rig.restart({});
    for (int p = 0; p < journaled_logs; ++p) ASSERT_TRUE(rig.stored(p).starts_with(rig.acknowledged.at(p))) << p;
  }
}

TEST(JournalFiller, LeavesMostOfARentedDiskToTheProducers) {
  journal_rig rig;
  rig.options.storage.journal_bytes = 64U << 20U;
  rig.start();
  while (rig.journal_files().empty()) rig.append(0, "small");
  const rt::duration begun = rig.simulator.now();
  while (rig.stats().journal_rounds == 0 && rig.simulator.now() - begun < 2s) rig.append(0, "small");
  EXPECT_GT(rig.stats().journal_rounds, 0);
  // 4 MiB at 30 MB a second.
  EXPECT_GT(rig.simulator.now() - begun, 140ms);
}

}  // namespace
}  // namespace moldau::storage::tests
