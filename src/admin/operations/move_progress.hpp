#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "admin/operations/cluster_placement.hpp"
#include "server/balance/plan.hpp"

namespace moldau::operations {

/// Why a move copies nothing: a broker is down, or a disk is full. Empty if neither is the case.
[[nodiscard]] std::string find_pause(const balance::move& one, const disk_usage& disks);

/// Turns readings of the brokers' disks into lines about the moves of one run.
class move_progress {
 public:
  explicit move_progress(std::span<const balance::move> all);

  /// `moving` are in progress, `waiting` haven't started, and all others have ended.
  void update(std::span<const balance::move> moving, std::span<const balance::move> waiting, const disk_usage& disks,
              std::int64_t now_ms);
  /// "3 of 12 partitions moved, 1.0 GiB of 4.0 GiB copied, 50.0 MiB/s, 1 min 2 s left"
  [[nodiscard]] std::string line() const;
  /// Why the moves make no headway; empty if they do.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }

 private:
  std::size_t moves_ = 0;
  std::size_t ended_ = 0;
  std::int64_t planned_bytes_ = 0;
  /// Times and bytes left of the last readings.
  std::deque<std::pair<std::int64_t, std::int64_t>> readings_;
  /// The fewest bytes left since a move last ended, and when that was.
  std::int64_t least_left_bytes_ = INT64_MAX;
  std::int64_t headway_ms_ = 0;
  std::string obstacle_;
};

}  // namespace moldau::operations
