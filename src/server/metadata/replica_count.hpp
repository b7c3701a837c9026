#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "core/config/broker_config.hpp"
#include "moldau/core/result.hpp"
#include "server/metadata/image.hpp"

/// How many replicas a new topic gets if nobody has chosen a number.
namespace moldau::metadata {

inline constexpr std::int16_t default_replicas_max = 3;
/// How long a cluster with too few brokers is taken to be still starting.
inline constexpr std::chrono::milliseconds late_broker_timeout{30'000};
/// While this is true, a new topic with three replicas gets `min.insync.replicas=2`.
inline constexpr std::string_view auto_min_in_sync_property = "moldau.min.insync.replicas.auto";

/// The number of brokers that a node's properties suggest: one for each controller, and at most three.
[[nodiscard]] std::int16_t expected_brokers(const config::broker_config& config);

/// One replica for each broker, up to three. Brokers that are down count, and cordoned ones don't.
///
/// Errors: `leader_not_available`, which clients retry, while fewer than `brokers_awaited` are registered, or while a
/// voter that is probably a broker too has never started.
[[nodiscard]] result<std::int16_t> fit_replicas(const image& cluster, const config::broker_config& config,
                                                std::int16_t brokers_awaited);

/// The in-sync replicas with which a write survives the loss of one replica, if one broker can then still stop.
[[nodiscard]] constexpr std::int32_t fit_min_in_sync(std::int64_t replicas) {
  return replicas >= default_replicas_max ? 2 : 1;
}

}  // namespace moldau::metadata
