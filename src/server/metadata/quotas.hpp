#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::metadata {

// Entity types of client quotas.
inline constexpr std::string_view user_entity = "user";
inline constexpr std::string_view client_id_entity = "client-id";
inline constexpr std::string_view ip_entity = "ip";

/// Bytes per second and broker.
inline constexpr std::string_view producer_byte_rate = "producer_byte_rate";
inline constexpr std::string_view consumer_byte_rate = "consumer_byte_rate";
/// Percent of one core's time, on each broker (KIP-124).
inline constexpr std::string_view request_percentage = "request_percentage";
/// Partitions created or deleted per second (KIP-599).
inline constexpr std::string_view controller_mutation_rate = "controller_mutation_rate";
/// New connections per second and broker (KIP-612). The only quota of an `ip`.
inline constexpr std::string_view connection_creation_rate = "connection_creation_rate";

/// Charges the creation or deletion of so many partitions to a request's client. An error refuses that topic. Empty if
/// the client has no quota.
using mutation_charge = std::function<result<void>(std::size_t partitions)>;

}  // namespace moldau::metadata
