#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "streams/topology/topology_parts.hpp"

/// Mistakes that depend on the cluster. An application refuses to start if they apply, and the driver warns of them.
namespace moldau::streams {

/// The grace period of the window with this store, in ms. `unstated_grace` is 0, and is noted in
/// `topology_parts::stores_without_grace`.
[[nodiscard]] std::int64_t settle_grace(topology_parts& parts, const std::string& store, std::int64_t grace_ms);

[[nodiscard]] std::string describe_missing_grace(const topology_parts& parts, std::string_view store);
/// For an entry of `topology_parts::stores_after_changed_key`.
[[nodiscard]] std::string describe_changed_key(std::string_view node, std::string_view store);

/// A message for the first step with a `node_order::refusal`; empty if there is none.
[[nodiscard]] std::string describe_unordered_step(const topology_parts& parts);

/// The topology's warnings, and one for each of these mistakes.
[[nodiscard]] std::vector<std::string> list_driver_warnings(const topology_parts& parts);

}  // namespace moldau::streams
