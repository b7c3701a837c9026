#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "admin/console/sample.hpp"

/// Everything that follows from comparing samples. No I/O.
namespace moldau::console {

/// Fills in rates, lag and stalled groups, and finds the Streams applications with their internal topics.
/// `before` is the previous sample, or an empty one.
void add_trends(cluster_sample& now, const cluster_sample& before);

/// The Streams application that uses this transactional id; null if none does.
[[nodiscard]] group_sample* find_transaction_owner(cluster_sample& in, const std::string& transactional_id);

/// Each group's lag over time: up to 1,800 samples of a group, and a million in all.
class lag_history {
 public:
  struct point {
    std::int64_t time_ms = 0;
    count lag = {};
  };

  /// Forgets the groups that are gone.
  void add(const cluster_sample& sample, std::int64_t time_ms);
  /// Marks a time without a sample.
  void add_gap(std::int64_t time_ms);
  [[nodiscard]] std::deque<point> of(const std::string& group) const;

 private:
  void trim();

  std::map<std::string, std::deque<point>> groups_;
};

}  // namespace moldau::console
