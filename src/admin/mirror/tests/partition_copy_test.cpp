#include "admin/mirror/records/partition_copy.hpp"

#include <gtest/gtest.h>

#include <chrono>

namespace moldau::mirror {
namespace {

class PartitionCopy : public ::testing::Test {
 protected:
  using proof = partition_copy::proof;

  PartitionCopy() {
    one.set_tail({.end = offset(8), .last = fingerprint{.base = offset(5), .end = offset(8)}}, 0);
    one.begin_fetch();
    EXPECT_EQ(one.route_fetch(nullptr, leader_epoch(1), {}), offset(7));
  }
  offset fetch_again(std::int32_t epoch, rt::time_point now = {}) {
    one.begin_append();
    one.finish_round();
    one.begin_fetch();
    return one.route_fetch(nullptr, leader_epoch(epoch), now);
  }

  const rt::time_point later = rt::time_point() + std::chrono::seconds(2);
  partition_copy one;
};

TEST_F(PartitionCopy, FetchesItsLastBatchAgainAfterANewLeaderAFailureOrTheProofsTime) {
  one.confirm_history(later);
  EXPECT_EQ(fetch_again(1), offset(8));
  EXPECT_EQ(fetch_again(2), offset(7));
  one.confirm_history(later);
  one.fail_fetch();
  EXPECT_EQ(fetch_again(2), offset(7));
  one.confirm_history(later);
  EXPECT_EQ(fetch_again(2, later), offset(7));
}

TEST_F(PartitionCopy, AComparisonOutlastsAFailedFetchButNotItsLeader) {
  one.begin_comparison();
  const std::uint64_t first = one.comparison();
  one.fail_fetch();
  fetch_again(1);
  EXPECT_EQ(one.comparison(), first);
  fetch_again(2);
  one.begin_comparison();
  EXPECT_NE(one.comparison(), first);
  one.end_comparison(true);
  fetch_again(3);
  EXPECT_TRUE(one.is_in(proof::missing));
}

TEST_F(PartitionCopy, AnAppendWithoutAClearOutcomeEndsTheProof) {
  one.confirm_history(later);
  one.begin_append();
  one.lose_tail();
  one.finish_round();
  EXPECT_TRUE(one.is_in(partition_copy::phase::unread));
  EXPECT_TRUE(one.is_in(proof::missing));
}

}  // namespace
}  // namespace moldau::mirror
