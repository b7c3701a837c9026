#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>

namespace moldau::operations {

/// A set of offsets.
class offset_ranges {
 public:
  /// Adds the offsets from `first` up to, but without, `end`.
  void add(std::int64_t first, std::int64_t end) {
    if (first >= end) return;
    auto at = ranges_.upper_bound(first);
    if (at != ranges_.begin() && std::prev(at)->second >= first) first = (--at)->first;
    for (; at != ranges_.end() && at->first <= end; at = ranges_.erase(at)) end = std::max(end, at->second);
    ranges_.emplace(first, end);
  }

  /// Removes the offsets from `end` on.
  void truncate(std::int64_t end) {
    ranges_.erase(ranges_.lower_bound(end), ranges_.end());
    if (!ranges_.empty()) ranges_.rbegin()->second = std::min(ranges_.rbegin()->second, end);
  }

  /// Removes the ranges that end at or before `at`.
  void drop_ranges_below(std::int64_t at) {
    std::erase_if(ranges_, [&](const auto& range) { return range.second <= at; });
  }

  /// The first offset from `from` on that isn't in the set.
  [[nodiscard]] std::int64_t first_missing(std::int64_t from) const {
    const auto after = ranges_.upper_bound(from);
    return after == ranges_.begin() ? from : std::max(from, std::prev(after)->second);
  }
  [[nodiscard]] bool contains(std::int64_t at) const { return first_missing(at) != at; }
  /// The number of offsets in the set from `first` up to, but without, `end`.
  [[nodiscard]] std::int64_t count(std::int64_t first, std::int64_t end) const {
    std::int64_t out = 0;
    auto at = ranges_.upper_bound(first);
    if (at != ranges_.begin()) --at;
    for (; at != ranges_.end() && at->first < end; ++at)
      out += std::max<std::int64_t>(std::min(at->second, end) - std::max(at->first, first), 0);
    return out;
  }
  /// The offset after the last one; 0 for an empty set.
  [[nodiscard]] std::int64_t end() const { return ranges_.empty() ? 0 : ranges_.rbegin()->second; }
  /// Each range's end, by its first offset. Ranges neither overlap nor touch.
  [[nodiscard]] const std::map<std::int64_t, std::int64_t>& ranges() const { return ranges_; }

 private:
  std::map<std::int64_t, std::int64_t> ranges_;
};

}  // namespace moldau::operations
