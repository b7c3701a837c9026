#pragma once

#include <array>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/balance/plan.hpp"

/// The properties that throttle moves (KIP-73).
namespace moldau::balance {

inline constexpr std::string_view leader_throttled_replicas = "leader.replication.throttled.replicas";
inline constexpr std::string_view follower_throttled_replicas = "follower.replication.throttled.replicas";
/// Of topics.
inline constexpr std::array throttled_replicas{leader_throttled_replicas, follower_throttled_replicas};
/// Of brokers: the leader's, then the follower's.
inline constexpr std::array<std::string_view, 2> throttled_rates{"leader.replication.throttled.rate",
                                                                 "follower.replication.throttled.rate"};

/// By topic and property: the "partition:broker" pairs to append so that these moves are throttled.
[[nodiscard]] std::map<std::string, std::map<std::string_view, std::string>> throttle_lists(
    std::span<const move> moves);

/// The pairs of both lists, each once.
[[nodiscard]] std::string join_throttle_lists(std::string_view first, std::string_view second);

}  // namespace moldau::balance
