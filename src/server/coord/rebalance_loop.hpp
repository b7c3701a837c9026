#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "server/coord/rebalance_history.hpp"

/// Tells a member that drops out again and again from a deployment, which replaces each member once.
namespace moldau::coord {

struct member_event {
  std::int64_t at_ms = 0;
  const rebalance_cause* cause = nullptr;
};

struct member_loop {
  /// The index of the latest event in which the member dropped out.
  std::size_t event = 0;
  /// The time for which it had been in the group then.
  std::int64_t stay_ms = 0;
};

[[nodiscard]] bool is_arrival(rebalance_reason reason);
[[nodiscard]] bool is_departure(rebalance_reason reason);

/// `events` has the newest first. Each join has a new member id, so a member is known by its client id and host.
/// Of several, the first in that order is returned, which keeps an alert's labels steady.
[[nodiscard]] std::optional<member_loop> find_member_loop(std::span<const member_event> events, std::int64_t now_ms);

}  // namespace moldau::coord
