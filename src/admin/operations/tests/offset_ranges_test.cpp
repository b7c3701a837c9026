#include "admin/operations/offset_ranges.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace moldau::operations {
namespace {

TEST(OffsetRanges, EqualAPlainSetAfterRandomChanges) {
  std::mt19937 random(1);
  offset_ranges ranges;
  std::set<std::int64_t> plain;
  for (int step = 0; step < 2000; ++step) {
    const auto first = static_cast<std::int64_t>(random() % 60);
    if (random() % 10 == 0) {
      ranges.truncate(first);
      plain.erase(plain.lower_bound(first), plain.end());
    } else {
      const std::int64_t end = first + static_cast<std::int64_t>(random() % 4);
      ranges.add(first, end);
      for (std::int64_t at = first; at < end; ++at) plain.insert(at);
    }
    ASSERT_EQ(ranges.end(), plain.empty() ? 0 : *plain.rbegin() + 1);
    for (std::int64_t at = 0; at < 64; ++at) {
      ASSERT_EQ(ranges.contains(at), plain.contains(at)) << at;
      ASSERT_FALSE(plain.contains(ranges.first_missing(at))) << at;
    }
  }
}

TEST(OffsetRanges, DropOnlyWholeRangesBelowAnOffset) {
  offset_ranges ranges;
  ranges.add(0, 2);
  ranges.add(3, 6);
  ranges.drop_ranges_below(5);
  EXPECT_EQ(ranges.ranges(), (std::map<std::int64_t, std::int64_t>{{3, 6}}));
}

}  // namespace
}  // namespace moldau::operations
