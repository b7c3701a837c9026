#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/wire/node_report.hpp"

namespace moldau::coord {

/// `first_member` and `last_member` begin and end each run of a job, and interrupt no other member.
enum class rebalance_reason : std::uint8_t {
  first_member,
  last_member,
  joined,
  rejoined,
  left,
  poll_timeout,
  session_timeout,
  rebalance_timeout,
  subscription,
  other,
};

/// The label in the metrics.
[[nodiscard]] std::string_view name(rebalance_reason reason);

struct rebalance_cause {
  rebalance_reason reason = rebalance_reason::other;
  /// Empty if no single member is the cause.
  std::string member_id = {};
  std::string client_id = {};
  std::string client_host = {};
  /// The client's own words (KIP-800), or the coordinator's.
  std::string detail = {};
};

/// A group's rebalances since its coordinator was loaded. It is kept in memory only, and its size is bounded.
class rebalance_history {
 public:
  static constexpr std::int64_t window_minutes = 10;
  /// A group keeps rebalancing if a member loops (rebalance_loop.hpp), or if the same members have asked for this many
  /// within the window, and for the latest within the quiet time.
  static constexpr std::int64_t frequent_count = 10;
  static constexpr std::int64_t quiet_ms = 120'000;

  /// `has_other_members` tells whether it interrupts members beside the one of `cause`. Times are monotonic.
  void add(rebalance_cause cause, bool has_other_members, std::int64_t now_ms);

  [[nodiscard]] const std::map<rebalance_reason, std::uint64_t>& totals() const { return totals_; }
  /// Its count is 0 if the window has none.
  [[nodiscard]] wire::rebalance_report report(std::int64_t now_ms) const;

 private:
  struct minute_count {
    std::int64_t minute = -1;
    std::int64_t all = 0;
    std::int64_t disruptive = 0;
  };
  struct timed_cause {
    std::int64_t at_ms = 0;
    rebalance_cause cause;
  };

  std::map<rebalance_reason, std::uint64_t> totals_;
  std::array<minute_count, window_minutes> minutes_{};
  /// The newest first.
  std::vector<timed_cause> latest_;
};

}  // namespace moldau::coord
