#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "server/coord/record.hpp"
#include "server/coord/streams/streams_group.hpp"

namespace moldau::coord {

/// The tasks that a heartbeat lists as the member's. A member lists them after a change, and after an error.
using reported_tasks = std::optional<task_set>;

/// The records of a new target for the group's present epoch. Unless the plan is ready, all targets are empty.
[[nodiscard]] std::vector<record> next_streams_target(const streams_group& group, const topology_plan& plan,
                                                      std::int64_t wall_ms);

/// A member's next step towards its target. It first gives up tasks, and only then gets the target's epoch. It gets an
/// active task once no member holds that, and any task once its own process doesn't hold it in any role.
[[nodiscard]] streams_assignment next_streams_assignment(const streams_group& group, std::string_view member,
                                                         const reported_tasks& reported);

}  // namespace moldau::coord
