#include "admin/operations/move_progress.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace moldau::operations {
namespace {

/// Two partitions of 100 MiB move from broker 1 to broker 2, one after the other.
class MoveProgress : public testing::Test {
 protected:
  static constexpr std::int64_t mib = std::int64_t{1} << 20U;

  static balance::move move_of(std::int32_t partition) {
    return {
        .name = {"t", partition_id(partition)}, .from = {broker_id(1)}, .to = {broker_id(2)}, .size_bytes = 100 * mib};
  }
  void read(std::int64_t copied_mib, std::int64_t now_ms) {
    for (const balance::move& one : moves_) disks_.replica_bytes[one.name][broker_id(1)] = one.size_bytes;
    disks_.replica_bytes[moves_[0].name][broker_id(2)] = copied_mib * mib;
    progress_.update({moves_.data(), 1}, {&moves_[1], 1}, disks_, now_ms);
  }

  std::vector<balance::move> moves_{move_of(0), move_of(1)};
  disk_usage disks_{.brokers = {{.id = broker_id(1)}, {.id = broker_id(2)}}};
  move_progress progress_{moves_};
};

TEST_F(MoveProgress, ShowsBytesAndTheTimeLeft) {
  read(10, 0);
  EXPECT_EQ(progress_.line(), "0 of 2 partitions moved, 10.0 MiB of 200.0 MiB copied");
  read(30, 10'000);
  EXPECT_EQ(progress_.line(), "0 of 2 partitions moved, 30.0 MiB of 200.0 MiB copied, 2.0 MiB/s, 1 min 25 s left");
  EXPECT_EQ(progress_.obstacle(), "");
}

TEST_F(MoveProgress, NamesTheReasonWhyMovesAreStuck) {
  read(10, 0);
  read(10, 30'000);
  EXPECT_THAT(progress_.obstacle(), testing::HasSubstr("aren't catching up"));
  disks_.replica_disks[{moves_[0].name, broker_id(2)}] = {.total_bytes = 1000 * mib, .usable_bytes = 49 * mib};
  read(10, 31'000);
  EXPECT_EQ(progress_.obstacle(), "t-0 waits for space on broker 2, which has 49.0 MiB left and keeps 64.0 MiB free");
  EXPECT_EQ(find_pause(moves_[0], disks_), progress_.obstacle());
  EXPECT_EQ(find_pause(moves_[1], disks_), "");
  disks_.brokers[1].is_up = false;
  read(10, 32'000);
  EXPECT_EQ(progress_.obstacle(), "t-0 waits for broker 2, which is down");
}

}  // namespace
}  // namespace moldau::operations
