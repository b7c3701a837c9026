// Errors that the disk reports only once, or only for some pages.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

TEST(FailedWriteback, IsNotAcknowledged) {
  journal_rig rig;
  rig.start_journaling();
  rig.host.disk().fail_next_writeback();
  // Too large for the journal. The earlier, journaled records are discarded with it.
  EXPECT_FALSE(rig.simulator.run(rig.host, rig.write(0, std::string(200'000, 'x'))));
  rig.host.kill();
  rig.restart();
  EXPECT_TRUE(rig.stored(0) == rig.acknowledged.at(0));
}

TEST(FailedWriteback, ReleasesNoEntryOfTheJournal) {
  journal_rig rig;
  rig.start_journaling();
  rig.host.disk().fail_next_writeback();
  for (int i = 0; rig.simulator.run(rig.host, rig.write(i % journaled_logs, "small")); ++i) ASSERT_LT(i, 100);
  rig.restart();
  for (int p = 0; p < journaled_logs; ++p) EXPECT_TRUE(rig.stored(p).starts_with(rig.acknowledged.at(p))) << p;
}

/// The first log has one batch of several pages.
class FailedRead : public ::testing::Test, public journal_rig {
 protected:
  void SetUp() override {
    start();
    append(0, std::string(20'000, 'x'));
  }
  void spoil_second_page() {
    host.disk().set_unreadable({{.path_prefix = first_segment(0), .from = 4096, .to = 8192}});
  }
  result<read_result> read_batch() {
    return simulator.run(host, at(0).read({.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false}));
  }
  /// Also checks that the directory goes on, and that this log and another still take writes.
  template <typename T>
  void expect_damaged_log(const result<T>& outcome) {
    EXPECT_FALSE(outcome);
    EXPECT_TRUE(at(0).is_damaged());
    EXPECT_FALSE(at(1).is_damaged());
    for (const int p : {0, 1}) append(p, "more");
    EXPECT_FALSE(has_failed);
  }
  void roll_first_log() {
    simulator.run(host, [](log& one) -> rt::task<void> {
      one.roll();
      EXPECT_TRUE(co_await one.flush());
    }(at(0)));
    append(0, "next");
    at(0).set_high_watermark(at(0).log_end());
  }
};

TEST_F(FailedRead, BehindABatchsHeaderDamagesOnlyItsLog) {
  spoil_second_page();
  const auto outcome = read_batch();
  expect_damaged_log(outcome);
  EXPECT_EQ(outcome.error().code, errc::corrupt_message);
  EXPECT_TRUE(simulator.logs().contains("broker", "restore the file from a backup"));
}

TEST_F(FailedRead, InASearchByTimeDamagesOnlyItsLog) {
  spoil_second_page();
  expect_damaged_log(simulator.run(host, at(0).offset_for_timestamp(0)));
}

TEST_F(FailedRead, InASearchForTheLargestTimestampDamagesOnlyItsLog) {
  spoil_second_page();
  expect_damaged_log(simulator.run(host, at(0).offset_of_max_timestamp()));
}

TEST_F(FailedRead, InACompactionIsDamage) {
  roll_first_log();
  spoil_second_page();
  const auto outcome = simulator.run(host, at(0).compact({.first_dirty = offset(0), .first_uncleanable = offset(1)}));
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code, errc::corrupt_message);
}

TEST_F(FailedRead, OfAnOldSegmentsTimesStopsNeitherRetentionNorTheDirectory) {
  roll_first_log();
  ASSERT_TRUE(simulator.run(host, manager->stop(1)));
  restart(sim::power_cut::keep_all());
  host.disk().set_unreadable({{.path_prefix = first_segment(0)}});
  EXPECT_EQ(simulator.run(host, at(0).apply_retention()), 0U);
  expect_damaged_log(simulator.run(host, at(0).offset_for_timestamp(0)));
}

TEST_F(FailedRead, IsDiscardedWithItsSegmentWithoutAnotherRead) {
  roll_first_log();
  spoil_second_page();
  ASSERT_FALSE(read_batch());
  ASSERT_TRUE(simulator.run(host, at(0).discard_damaged()));
  EXPECT_EQ(at(0).log_end(), offset(0));
  EXPECT_FALSE(at(0).is_damaged());
}

TEST_F(FailedRead, OfAnIndexIsDiscardedWithItsSegmentToo) {
  append(0, std::string(20'000, 'y'));
  roll_first_log();
  const std::string index = first_segment(0).substr(0, first_segment(0).rfind('.')) + ".index";
  host.disk().set_unreadable({{.path_prefix = index, .from = 0, .to = 4096}});
  ASSERT_FALSE(
      simulator.run(host, at(0).read({.from = offset(1), .upper_bound = offset(2), .may_hold_memory = false})));
  ASSERT_TRUE(simulator.run(host, at(0).discard_damaged()));
  EXPECT_EQ(at(0).log_end(), offset(0));
  EXPECT_FALSE(has_failed);
}

TEST_F(FailedRead, OfAThirdLogFailsTheDirectory) {
  for (const int p : {1, 2}) append(p, "record");
  host.disk().set_unreadable({{.path_prefix = "/data/t-", .path_suffix = ".log"}});
  for (const int p : {0, 0, 1, 1, 2}) {
    EXPECT_FALSE(has_failed);
    const auto outcome =
        simulator.run(host, at(p).read({.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false}));
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, p == 2 ? errc::kafka_storage_error : errc::corrupt_message);
    simulator.run_for(std::chrono::seconds(1));
  }
  EXPECT_TRUE(has_failed);
}

TEST(FailedReadOutsideAManager, FailsTheDirectoryAsTheMetadataNeeds) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.append_synced(one_record("record")));
  rig.host.disk().set_unreadable({{.path_prefix = "/data", .path_suffix = ".log"}});
  EXPECT_FALSE(rig.read_bytes({.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false}));
  EXPECT_TRUE(rig.failure);
}

TEST_F(FailedRead, OfACheckpointFailsTheStart) {
  ASSERT_TRUE(simulator.run(host, manager->stop(1)));
  end_process(sim::power_cut::keep_all());
  host.disk().set_unreadable({{.path_prefix = "/data/log-start-offset-checkpoint"}});
  manager = std::make_unique<log_manager>(host.core(0), options);
  EXPECT_FALSE(simulator.run(host, manager->load()));
}

TEST(ReadErrorInRecovery, IsReportedWhileTheJournalIsReplayed) {
  for (std::uint64_t read = 1;; ++read) {
    journal_rig rig;
    rig.start_journaling();
    rig.end_process(sim::power_cut::lose_all());
    rig.host.disk().fail_nth(sim::disk_op::read, read);
    rig.manager = std::make_unique<log_manager>(rig.host.core(0), rig.options);
    const bool has_succeeded = rig.simulator.run(rig.host, rig.manager->load()) && !rig.has_failed;
    const bool has_met_error = rig.host.disk().failures_to_come() == 0;
    EXPECT_NE(has_succeeded, has_met_error) << "read " << read;
    rig.host.disk().forget_failures();
    rig.restart();
    for (int p = 0; p < journaled_logs; ++p) EXPECT_TRUE(rig.stored(p) == rig.acknowledged.at(p)) << "read " << read;
    if (has_met_error) continue;
    EXPECT_GT(read, 1U);
    return;
  }
}

}  // namespace
}  // namespace moldau::storage::tests
