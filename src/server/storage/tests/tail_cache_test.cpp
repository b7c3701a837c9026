#include "server/storage/tail_cache.hpp"

#include <gtest/gtest.h>

#include <string>

#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

TEST(TailCache, DoesNotPinAFollowersResponse) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  const auto follow = [&](offset base) {
    const shared_bytes response = make_batch({.values = {"a"}, .base = base, .epoch = leader_epoch(0)});
    EXPECT_TRUE(rig.append_as_follower(response));
    EXPECT_TRUE(rig.simulator.run_until([&] { return rig.log->synced_end() > base; }));
    EXPECT_EQ(response.use_count(), 1U);
    return std::string(as_text(response));
  };
  const std::string first = follow(offset(0));
  EXPECT_EQ(rig.tail->used_bytes(), 0U) << "nobody reads this log";
  EXPECT_EQ(rig.read_bytes({.from = offset(0), .upper_bound = offset(1)}), first);
  const std::string second = follow(offset(1));
  EXPECT_GT(rig.tail->used_bytes(), second.size());
  EXPECT_EQ(rig.read_bytes({.from = offset(1), .upper_bound = offset(2)}), second);
}

TEST(TailCache, ChargesForTheEntriesOfSmallBatches) {
  constexpr int budget_bytes = 10'000;
  tail_budget budget(budget_bytes, budget_bytes);
  tail_cache cache(budget);
  for (int i = 0; i < budget_bytes; ++i) {
    cache.push({.base = offset(i), .last = offset(i), .bytes = shared_bytes::allocate(1)});
  }
  EXPECT_LE(cache.entries().size() * sizeof(tail_cache::entry), budget_bytes);
  cache.clear();
  EXPECT_EQ(budget.used_bytes(), 0U);
}

}  // namespace
}  // namespace moldau::storage::tests
