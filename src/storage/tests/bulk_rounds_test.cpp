#include <chrono>
#include <cstdint>
#include <string>

#include "storage/meta_properties.hpp"
#include "storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

/// Three writes of `large_bytes` make a bulk round, and each alone suits the journal.
class bulk_rig : public journal_rig {
 public:
  static constexpr std::size_t large_bytes = 5000;

  explicit bulk_rig(std::uint64_t seed = 1) : journal_rig(seed) {
    options.storage.journal_bytes = 2U << 20U;
    options.storage.bulk_round_bytes = 12'000;
    const meta_properties meta{.cluster_id = "AAAAAAAAAAAAAAAAAAAAAw", .node_id = broker_id(1)};
    host.disk().put("/data/meta.properties", as_bytes(meta.encode()));
    start_journaling();
  }

  /// Returns the number of writes that were acknowledged.
  int write_to_all(std::size_t bytes) {
    acknowledged_count_ = 0;
    for (int p = 0; p < journaled_logs; ++p) host.spawn(write_and_count(p, bytes));
    simulator.run_for(std::chrono::milliseconds(200));
    return acknowledged_count_;
  }
  void expect_durable_segments() {
    for (int p = 0; p < journaled_logs; ++p) {
      EXPECT_EQ(host.disk().durable_content_of(first_segment(p)), acknowledged.at(p)) << p;
    }
  }

 private:
  rt::task<void> write_and_count(int p, std::size_t bytes) {
    if (co_await write(p, std::string(bytes, 'x'))) ++acknowledged_count_;
  }

  int acknowledged_count_ = 0;
};

TEST(BulkRounds, ReplaceTheJournalOnlyWhileMuchIsWaiting) {
  bulk_rig rig;
  const auto before = rig.stats();
  rig.host.disk().fail_nth(sim::disk_op::sync, 2);
  ASSERT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  EXPECT_EQ(rig.host.disk().failures_to_come(), 1) << "one sync serves all logs";
  rig.host.disk().forget_failures();
  EXPECT_EQ(rig.stats().bulk_rounds, before.bulk_rounds + 1);
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds);
  rig.expect_durable_segments();

  // The first smaller round ends the bypass.
  ASSERT_EQ(rig.write_to_all(1000), 3);
  ASSERT_EQ(rig.write_to_all(1000), 3);
  EXPECT_EQ(rig.stats().bulk_rounds, before.bulk_rounds + 2);
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds + 1);
}

TEST(BulkRounds, LeaveSmallWritesToTheJournal) {
  bulk_rig rig;
  ASSERT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  const auto before = rig.stats();
  rig.append(0, "x");
  EXPECT_EQ(rig.stats().journal_rounds, before.journal_rounds + 1);
  EXPECT_EQ(rig.stats().sync_rounds, before.sync_rounds);
}

TEST(BulkRounds, EndIfTheFirstSyncFails) {
  bulk_rig rig;
  rig.host.disk().fail_nth(sim::disk_op::sync, 1);
  EXPECT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  rig.expect_durable_segments();
  EXPECT_TRUE(rig.simulator.logs().contains("broker", "each log syncs its own files"));
  rig.simulator.run_for(std::chrono::seconds(10));
  EXPECT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  EXPECT_EQ(rig.stats().bulk_rounds, 0);
  EXPECT_FALSE(rig.has_failed);
}

TEST(BulkRounds, SurviveALaterErrorOfAnotherProgramsFile) {
  bulk_rig rig;
  ASSERT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  rig.host.disk().fail_nth(sim::disk_op::sync, 1);
  EXPECT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  rig.expect_durable_segments();
  EXPECT_FALSE(rig.has_failed);
}

TEST(BulkRounds, FailTheDirectoryIfASegmentReportsTheErrorToo) {
  bulk_rig rig;
  ASSERT_EQ(rig.write_to_all(bulk_rig::large_bytes), 3);
  rig.host.disk().fail_nth(sim::disk_op::sync, 1);
  rig.host.disk().fail_nth(sim::disk_op::sync, 2);
  EXPECT_EQ(rig.write_to_all(bulk_rig::large_bytes), 0);
  EXPECT_TRUE(rig.has_failed);
}

TEST(BulkRounds, KeepAcknowledgedRecordsThroughAPowerCutAtEachStep) {
  for (std::uint64_t point = 1; point <= 30; ++point) {
    SCOPED_TRACE(point);
    bulk_rig rig(point);
    rig.host.disk().crash_at_change(point);
    for (std::size_t round = 0; rig.host.running(); ++round) {
      ASSERT_LT(round, 30U);
      rig.write_to_all(round % 3 == 0 ? bulk_rig::large_bytes : 100);
    }
    rig.restart();
    for (int p = 0; p < journaled_logs; ++p) EXPECT_TRUE(rig.stored(p).starts_with(rig.acknowledged.at(p))) << p;
  }
}

}  // namespace
}  // namespace moldau::storage::tests
