#include "server/coord/share/share_state.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "server/coord/share/simple_assignor.hpp"

namespace moldau::coord {
namespace {

TEST(ShareRanges, MergeByTheHighestCountAndThenState) {
  using outcomes = std::map<offset, std::pair<std::int16_t, record_state>>;
  const auto by_offset = [](const std::vector<state_range>& ranges, offset start) {
    outcomes out;
    for (const state_range& one : ranges) {
      for (offset at = std::max(one.first, start); at <= one.last; ++at) {
        out[at] = std::max(out[at], {one.delivery_count, one.state});
      }
    }
    return out;
  };
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    std::vector<state_range> ranges(random() % 8);
    for (state_range& one : ranges) {
      const offset first(random() % 30);
      one = {first, first + (random() % 10), static_cast<record_state>(2 * (random() % 3)),
             static_cast<std::int16_t>(1 + (random() % 3))};
    }
    const offset start(random() % 10);
    const std::vector<state_range> merged = merge_ranges(ranges, start);
    ASSERT_EQ(by_offset(merged, offset(0)), by_offset(ranges, start)) << seed;
    for (std::size_t i = 1; i < merged.size(); ++i) ASSERT_LT(merged[i - 1].last, merged[i].first) << seed;
  }
}

TEST(SimpleAssignor, SharesEachPartitionEvenlyAndKeepsASettledAssignment) {
  const topic_id id(uuid(std::array<std::byte, 16>{std::byte{1}}));
  for (std::size_t partitions = 1; partitions <= 7; ++partitions) {
    stored_partitions::topics topics{{id, {"t"}}};
    for (std::size_t i = 0; i < partitions; ++i) topics[id].partitions.emplace(static_cast<std::int32_t>(i));
    share_group group;
    group.members["other"].subscription.topics = {"u"};
    for (std::size_t members = 1; members <= 16; ++members) {
      group.members[std::to_string(members)].subscription.topics = {"t"};
      group.targets = assign_simple(group, topics);
      std::map<topic_id_partition, std::size_t> holders;
      for (const auto& [name, target] : group.targets) {
        EXPECT_EQ(target.empty(), name == "other") << name << " of " << members << " on " << partitions;
        for (const topic_id_partition& one : target) ++holders[one];
      }
      ASSERT_EQ(holders.size(), partitions);
      for (const auto& [one, count] : holders) EXPECT_EQ(count, (members + partitions - 1) / partitions);
      EXPECT_EQ(assign_simple(group, topics), group.targets) << members << " on " << partitions;
    }
  }
}

}  // namespace
}  // namespace moldau::coord
