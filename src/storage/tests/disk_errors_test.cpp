// Errors that the disk reports only once, or only for some pages.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "storage/tests/journal_rig.hpp"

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
  template <typename T>
  void expect_failed_directory(const result<T>& outcome) {
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, errc::kafka_storage_error);
    EXPECT_TRUE(simulator.run_until([this] { return has_failed; }, std::chrono::seconds(1)));
  }
};

TEST_F(FailedRead, BehindABatchsHeaderFailsTheDirectory) {
  spoil_second_page();
  expect_failed_directory(read_batch());
}

TEST_F(FailedRead, InASearchByTimeFailsTheDirectory) {
  spoil_second_page();
  expect_failed_directory(simulator.run(host, at(0).offset_for_timestamp(0)));
}

TEST_F(FailedRead, InASearchForTheLargestTimestampFailsTheDirectory) {
  spoil_second_page();
  expect_failed_directory(simulator.run(host, at(0).offset_of_max_timestamp()));
}

TEST_F(FailedRead, OfAReturnedRangeIsNotClearedByARetry) {
  const auto range = std::get<rt::file_range>(read_batch().value().chunks.at(0));
  spoil_second_page();
  range.source->make_resident(range.position, range.size_bytes);
  host.disk().set_unreadable(std::nullopt);
  expect_failed_directory(read_batch());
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
