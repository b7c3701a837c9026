#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string>
#include <vector>

namespace moldau::bench {

/// Counts latencies in buckets that are less than 1 % wide. Not thread safe.
class histogram {
 public:
  void add(std::int64_t latency_ns) {
    const auto us = static_cast<std::uint64_t>(std::max<std::int64_t>(latency_ns, 0) / 1000);
    const auto shift = static_cast<std::size_t>(std::bit_width(us / buckets_per_row));
    ++counts_[shift * buckets_per_row + (us >> shift)];
  }

  void merge(const histogram& other) {
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
  }

  /// A list of pairs: a bucket's upper bound in ms, and its count.
  [[nodiscard]] std::string to_json() const {
    std::string pairs;
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      if (counts_[i] == 0) continue;
      const std::uint64_t bound_us = (i % buckets_per_row + 1) << (i / buckets_per_row);
      pairs += fmt::format("{}[{}, {}]", pairs.empty() ? "" : ", ", static_cast<double>(bound_us) / 1000, counts_[i]);
    }
    return "[" + pairs + "]";
  }

 private:
  /// The buckets of row N are 2^N µs wide.
  static constexpr std::size_t buckets_per_row = 256;
  static constexpr std::size_t rows = 64;

  std::vector<std::int64_t> counts_ = std::vector<std::int64_t>(rows * buckets_per_row);
};

}  // namespace moldau::bench
