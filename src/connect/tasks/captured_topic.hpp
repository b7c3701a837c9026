#pragma once

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::connect {

/// Keeps the rows of a captured table from expiring. `sent` is the task's first record for the topic, and `made` is
/// that record before the transforms.
///
/// A missing topic is created as `wanted`, and compacted if its keys identify its rows. Otherwise it keeps every
/// record. An empty topic, which a sink may have created, is changed in the same way. For any other topic the status
/// names the command. The user's own retention or cleanup policy always wins.
///
/// Returns whether the topic is known to exist. No error fails the task. Blocks.
[[nodiscard]] bool create_captured_topic(const environment& env, task_status& status, client::new_topic wanted,
                                         const abi::record& sent, const abi::record& made);

}  // namespace moldau::connect
