#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "server/storage/journal/lane.hpp"
#include "server/storage/journal/replay.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

TEST(Journal, AcknowledgesSeveralLogsWithOneWriteAndRestoresThemAfterAPowerCut) {
  journal_rig rig;
  rig.start_journaling();
  const auto before = rig.stats();
  for (int p = 0; p < journaled_logs; ++p) {
    rig.host.spawn([](journal_rig& in, int to) -> rt::task<void> { EXPECT_TRUE(co_await in.write(to, "x")); }(rig, p));
  }
  rig.simulator.run_for(std::chrono::milliseconds(100));
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds + 1);
  EXPECT_EQ(rig.stats().sync_rounds, before.sync_rounds);
  rig.append(0, "last");
  EXPECT_EQ(rig.stored(0), rig.acknowledged[0]) << "a process crash needs no replay";
  EXPECT_NE(rig.host.disk().durable_content_of(journal_rig::first_segment(0)), rig.acknowledged[0]);
  rig.restart();
  for (int p = 0; p < journaled_logs; ++p) {
    EXPECT_EQ(rig.stored(p), rig.acknowledged.at(p));
    EXPECT_EQ(rig.at(p).integrity(), log_integrity::intact);
  }
  EXPECT_TRUE(rig.journal_files().empty());
}

TEST(Journal, KeepsABatchInMemoryUntilItsEntryIsWritten) {
  journal_rig rig;
  rig.start_journaling();
  const auto before = rig.stats();
  // The waiter learns of the segment's write while a worker still copies the batch into the journal.
  rig.simulator.run(rig.host, [](log& to, std::int64_t now_ms) -> rt::task<void> {
    const shared_bytes batch = one_record("x", now_ms);
    EXPECT_TRUE(to.append_as_leader(batch, leader_epoch(0)));
    EXPECT_TRUE(co_await to.await_written(to.log_end()));
    EXPECT_LT(to.synced_end(), to.log_end());
    const std::size_t holders = batch.use_count();
    EXPECT_TRUE(co_await to.await_synced(to.log_end()));
    EXPECT_EQ(batch.use_count(), holders - 1);
  }(rig.at(0), rig.host.wall_ms()));
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds + 1);
}

TEST(Journal, LargeBatchesSyncTheirSegment) {
  journal_rig rig;
  rig.start_journaling();
  const auto before = rig.stats();
  rig.append(0, std::string(70'000, 'x'));
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds);
  EXPECT_EQ(rig.host.disk().durable_content_of(journal_rig::first_segment(0)), rig.acknowledged[0]);
}

TEST(Journal, CleanStopLeavesNoFile) {
  journal_rig rig(1, 2);
  rig.start_journaling();
  EXPECT_EQ(rig.journal_files().size(), 2 + journaled_logs);
  ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->stop(1)));
  rig.end_process(sim::power_cut::lose_all());
  EXPECT_TRUE(rig.journal_files().empty());
  for (int p = 0; p < journaled_logs; ++p) EXPECT_EQ(rig.stored(p), rig.acknowledged.at(p));
}

TEST(Journal, IsReplayedWithFewerCoresAndWhenTurnedOff) {
  journal_rig before(1, 3);
  before.start_journaling();
  before.end_process(sim::power_cut::lose_all());
  ASSERT_NE(before.stored(1), before.acknowledged[1]);
  journal_rig after;
  for (const std::string& path : before.host.disk().files()) {
    if (path.ends_with("index")) continue;
    after.host.disk().put(path, as_bytes(*before.host.disk().content_of(path)));
  }
  after.options.storage.journal_bytes = 0;
  after.start();
  for (int p = 0; p < journaled_logs; ++p) EXPECT_EQ(after.stored(p), before.acknowledged.at(p));
  EXPECT_TRUE(after.journal_files().empty());
}

TEST(Journal, TruncatedRecordsStayGone) {
  for (const bool is_full : {false, true}) {
    journal_rig rig;
    rig.start_journaling();
    const std::string kept = is_full ? "" : rig.acknowledged[0];
    const offset end = rig.at(0).log_end();
    rig.append(0, "cut off");
    ASSERT_TRUE(rig.simulator.run(
        rig.host, is_full ? rig.at(0).truncate_fully_and_start_at(offset(0)) : rig.at(0).truncate_to(end)));
    rig.restart();
    EXPECT_EQ(rig.stored(0), kept);
    EXPECT_EQ(rig.stored(1), rig.acknowledged[1]);
  }
}

TEST(Journal, RecreatedTopicGetsNoOldEntries) {
  journal_rig rig;
  rig.start_journaling();
  for (int p = 0; p < journaled_logs; ++p) {
    ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->remove({rig.id, partition_id(p)})));
    ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->create("t", partition_id(p), rig.id)));
  }
  rig.acknowledged = {};
  for (int i = 0; i < 3; ++i) rig.append(0, "new");
  rig.restart();
  EXPECT_EQ(rig.stored(0), rig.acknowledged[0]);
  EXPECT_EQ(rig.stored(1), "");
}

TEST(Journal, LogThatAnotherBrokerHasOpenedGetsNoEntries) {
  journal_rig rig;
  rig.start_journaling();
  rig.end_process(sim::power_cut::keep_all());
  // Other brokers remove the files that end in ".deleted", and this one then truncates the log.
  for (const std::string& path : rig.journal_files()) {
    if (path.ends_with(".deleted")) rig.host.disk().image().unlink(path);
  }
  const std::string first_batch = rig.acknowledged[0].substr(0, rig.acknowledged[0].size() / 4);
  rig.host.disk().put(journal_rig::first_segment(0), as_bytes(first_batch));
  rig.start();
  EXPECT_EQ(rig.stored(0), first_batch);
}

TEST(Journal, DamageCountsOnlyForLogsThatMayLackRecords) {
  struct damage {
    std::string_view near;
    std::ptrdiff_t distance;
    std::array<log_integrity, journaled_logs> expected;
  };
  using enum log_integrity;
  // 80 bytes before a record's only value lie in its header.
  for (const damage& one :
       {damage{"older", 0, {incomplete, intact, intact}}, damage{"newest", 0, {intact, torn, intact}},
        damage{"older", -80, {unsynced, unsynced, unsynced}}}) {
    journal_rig rig;
    rig.options.storage.journal_bytes = 256U << 10U;
    rig.start_journaling();
    rig.append(0, "older");
    rig.append(1, "newest");
    rig.end_process(sim::power_cut::lose_all());
    rig.damage_journal(one.near, one.distance);
    rig.start();
    for (int p = 0; p < journaled_logs; ++p) EXPECT_EQ(rig.at(p).integrity(), one.expected.at(p)) << one.near << p;
  }
}

TEST(Journal, TruncatedJournalIsNoticed) {
  for (const std::uint64_t size : {0U, 64U << 10U}) {
    journal_rig rig;
    rig.options.storage.journal_bytes = 2U << 20U;
    rig.start_journaling();
    for (int i = 0; i < 30; ++i) rig.append(0, "acknowledged");
    rig.end_process(sim::power_cut::lose_all());
    const auto lane = rig.host.core(0).files().open(std::string(first_lane), rt::open_mode::write);
    ASSERT_TRUE(lane && (*lane)->truncate(size));
    rig.start();
    EXPECT_EQ(rig.at(0).integrity(), log_integrity::unsynced) << size;
  }
}

TEST(Journal, AValueFromAnEarlierLapDoesNotPassForAHeader) {
  journal_rig rig;
  rig.start_journaling();
  rig.append(0, "acknowledged");
  rig.end_process(sim::power_cut::lose_all());
  constexpr std::uint64_t highest = std::uint64_t{1} << 62U;
  constexpr std::uint64_t last_block = (64U << 10U) - journal_block_bytes;
  std::vector<std::byte> value(journal_block_bytes);
  encode_journal_record({.sequence = highest, .first_needed = highest, .position = last_block}, {}, {}, value);
  const auto lane = rig.host.core(0).files().open(std::string(first_lane), rt::open_mode::write);
  ASSERT_TRUE(lane && (*lane)->write_at(last_block, value));
  rig.start();
  EXPECT_EQ(rig.stored(0), rig.acknowledged[0]);
  EXPECT_EQ(rig.at(0).integrity(), log_integrity::intact);
}

TEST(Journal, IsNotCreatedOnANearlyFullDisk) {
  journal_rig rig;
  rig.host.disk().faults().capacity_bytes = 1U << 20U;
  rig.start_journaling();
  EXPECT_TRUE(rig.journal_files().empty());
  EXPECT_EQ(rig.host.disk().durable_content_of(journal_rig::first_segment(0)), rig.acknowledged[0]);
}

/// Writes to all logs at once, with batches of both kinds, rolls and flushes, until a write fails.
void run_journal_load(journal_rig& rig) {
  int running = journaled_logs;
  for (int p = 0; p < journaled_logs; ++p) {
    rig.host.spawn([](journal_rig& in, int to, int& left) -> rt::task<void> {
      for (int i = 1; i <= 45; ++i) {
        const std::size_t size = i % (13 + to) == 0 ? 9000 : 1 + in.simulator.random().below(2500);
        if (!co_await in.write(to, std::string(size, static_cast<char>('a' + i % 26)))) break;
        if (to == 0 && i % 20 == 0) in.at(to).roll();
        if (to == 1 && i == 25 && !co_await in.at(to).flush()) break;
      }
      --left;
    }(rig, p, running));
  }
  rig.simulator.run_until([&] { return running == 0 || !rig.host.running(); }, std::chrono::minutes(1));
  ASSERT_TRUE(running == 0 || !rig.host.running());
}

void expect_acknowledged_records(journal_rig& rig) {
  for (int p = 0; p < journaled_logs; ++p) {
    EXPECT_TRUE(rig.stored(p).starts_with(rig.acknowledged.at(p))) << "log " << p;
    EXPECT_LE(rig.at(p).integrity(), log_integrity::torn) << "log " << p;
  }
}

TEST(Journal, KeepsAcknowledgedRecordsThroughAPowerCutAtAnyPointAndAnotherDuringTheReplay) {
  for (std::uint64_t point = 1;; ++point) {
    SCOPED_TRACE(point);
    journal_rig rig(point);
    rig.options.storage.journal_bytes = point % 2 == 0 ? 64U << 10U : 128U << 10U;
    rig.start();
    rig.host.disk().crash_at_change(point);
    run_journal_load(rig);
    if (rig.host.running()) {
      EXPECT_GT(rig.stats().journal_rounds, 32) << "the lane has wrapped";
      break;
    }
    rig.end_process({});
    rig.host.disk().crash_at_change(1 + point % 23);
    rig.manager = std::make_unique<log_manager>(rig.host.core(0), rig.options);
    rig.host.spawn([](log_manager& logs) -> rt::task<void> { EXPECT_TRUE(co_await logs.load()); }(*rig.manager));
    rig.simulator.run_for(std::chrono::seconds(1));
    rig.host.disk().disarm();
    rig.restart({});
    expect_acknowledged_records(rig);
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(Journal, KeepsAcknowledgedRecordsThroughAnyFailedSync) {
  for (std::uint64_t nth = 1;; ++nth) {
    SCOPED_TRACE(nth);
    journal_rig rig(nth);
    rig.start();
    rig.host.disk().fail_nth(sim::disk_op::sync, nth);
    run_journal_load(rig);
    rig.simulator.run_for(std::chrono::seconds(1));
    if (rig.host.disk().failures_to_come() > 0) break;
    EXPECT_TRUE(rig.has_failed);
    // The page cache keeps the bytes that the failed sync has dropped, until the power goes.
    rig.host.kill();
    rig.restart();
    rig.restart();
    expect_acknowledged_records(rig);
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(JournalLane, NeverOverwritesANeededRecordAndNeverStaysFull) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    journal_rig rig(seed);
    sim::random_source& random = rig.simulator.random();
    rt::file_system& files = rig.host.core(0).files();
    ASSERT_TRUE(files.make_directories("/data"));
    journal_lane lane(files, std::string(first_lane), random.between(65'536, 200'000), seed);
    lane.count_missed_syncs(1);
    std::optional<journal_lane::cursor> releasing;
    std::vector<std::pair<journal_record_header, std::uint64_t>> needed;
    for (int step = 0; step < 2000; ++step) {
      if (const auto size = lane.wanted_size(); size > 0 && (step == 0 || random.chance(0.02))) {
        lane.end_growth(size, *lane.grow(size));
      }
      if (releasing && random.chance(0.1)) lane.release(*std::exchange(releasing, std::nullopt));
      if (!releasing && lane.wants_release()) releasing = lane.head();
      const std::string value(1 + random.below(lane.room_bytes_max() - journal_entry_bytes), 'x');
      std::vector<journal_write> writes{{.bytes = as_bytes(value)}};
      if (value.size() + journal_entry_bytes > lane.room_bytes()) {
        ASSERT_TRUE(releasing || lane.has_unannounced_release());
        if (!lane.has_unannounced_release()) continue;
        writes.clear();
      }
      const journal_record_header header = lane.begin_record(writes);
      const std::uint64_t end = header.position + journal_record_size(writes);
      ASSERT_LE(end, lane.size_bytes());
      for (const auto& [older, older_end] : needed) ASSERT_TRUE(end <= older.position || older_end <= header.position);
      std::erase_if(needed, [&](const auto& one) { return one.first.sequence < header.first_needed; });
      needed.emplace_back(header, end);
    }
    EXPECT_GT(lane.head().total_bytes, 10 * lane.size_bytes());
  }
}

}  // namespace
}  // namespace moldau::storage::tests
