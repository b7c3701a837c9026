#include "connect/tasks/sink_partition.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

namespace moldau::connect {
namespace {

sink_partition partition_committed_at(std::int64_t next) {
  sink_partition out;
  out.add_batch(0, next);
  out.defer_pending();
  out.confirm_deferred();
  EXPECT_TRUE(out.mark_safe(next));
  out.mark_committed();
  return out;
}

TEST(SinkPartition, OnlyRecordsThatTheTaskHasConfirmedCanBeSafe) {
  sink_partition one = partition_committed_at(10);
  EXPECT_FALSE(one.needs_commit());
  one.add_batch(10, 20);
  EXPECT_FALSE(one.mark_safe(20));
  one.defer_pending();
  EXPECT_FALSE(one.mark_safe(20));
  one.confirm_deferred();
  EXPECT_TRUE(one.mark_safe(15));
  EXPECT_TRUE(one.needs_commit());
}

TEST(SinkPartition, ASeekBackDropsTheRecordsOnTheirWayAndNeedsACommit) {
  sink_partition one = partition_committed_at(10);
  one.add_batch(10, 20);
  one.mark_reported(12);
  one.seek(4);
  EXPECT_FALSE(one.has_pending());
  EXPECT_FALSE(one.is_reported(12));
  EXPECT_EQ(one.handed_over(), 4);
  EXPECT_FALSE(one.mark_safe(10));
  EXPECT_TRUE(one.mark_safe(4));
  EXPECT_TRUE(one.needs_commit());
}

TEST(SinkPartition, ASeekForwardMakesNothingSafe) {
  sink_partition one = partition_committed_at(10);
  one.seek(50);
  EXPECT_EQ(one.safe(), 10);
  EXPECT_TRUE(one.mark_safe(50));
}

TEST(SinkPartition, ATruncatedLogLowersAnOffsetThatIsStillBeingWritten) {
  sink_partition one = partition_committed_at(10);
  one.add_batch(10, 20);
  one.defer_pending();
  one.add_batch(0, 3);
  one.confirm_deferred();
  EXPECT_EQ(one.handed_over(), 0);
  EXPECT_EQ(one.safe(), 0);
}

TEST(SinkPartition, AFailedFlushLeavesNothingHandedOver) {
  sink_partition one = partition_committed_at(10);
  one.add_batch(10, 20);
  one.defer_pending();
  one.confirm_deferred();
  one.return_to_safe();
  EXPECT_EQ(one.handed_over(), std::nullopt);
  EXPECT_EQ(one.safe(), 10);
  EXPECT_FALSE(one.mark_safe(20));
}

}  // namespace
}  // namespace moldau::connect
