#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace moldau::streams {

class cached_rows;

/// The memory that the row caches of one stream thread share. Belongs to that thread.
///
/// Committed rows are evicted when the caches exceed it. Uncommitted rows can't be, so the thread must commit when they
/// exceed `uncommitted_bytes_max`.
class cache_budget {
 public:
  explicit cache_budget(std::size_t limit_bytes) : limit_bytes_(limit_bytes) {}
  cache_budget(const cache_budget&) = delete;
  cache_budget& operator=(const cache_budget&) = delete;

  /// One store caches no more than this, whatever the budget: its rows have 31-bit addresses.
  static constexpr std::size_t store_bytes_max = std::size_t{4} << 30U;

  [[nodiscard]] std::size_t uncommitted_bytes_max() const {
    return std::min((limit_bytes_ - filter_bytes_) / 4 * 3, store_bytes_max / 2);
  }
  [[nodiscard]] std::size_t used_bytes() const { return used_bytes_; }

 private:
  friend class cached_rows;
  friend class saved_key_filter;

  /// The filters of saved keys may take an eighth of the budget.
  [[nodiscard]] std::size_t free_filter_bytes() const { return limit_bytes_ / 8 - filter_bytes_; }

  /// Evicts from the caches with the most committed rows, until the limit is kept or nothing more can go.
  void enforce();

  std::size_t limit_bytes_;
  std::size_t used_bytes_ = 0;
  /// A part of `used_bytes_`.
  std::size_t filter_bytes_ = 0;
  std::vector<cached_rows*> caches_;
};

}  // namespace moldau::streams
