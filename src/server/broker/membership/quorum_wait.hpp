#pragma once

#include <chrono>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class lifecycle;
class metadata_service;
class node_services;

/// A starting node waits this long for the others before it logs a warning.
inline constexpr auto silent_start_wait = std::chrono::seconds(3);

/// Waits until the node knows its cluster's id and the quorum has a leader. Errors: a sentence that says why the start
/// can't go on.
[[nodiscard]] rt::task<result<void>> await_quorum_leader(node_services& node, lifecycle& life,
                                                         metadata_service& metadata);

}  // namespace moldau::broker
