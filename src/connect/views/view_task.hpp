#pragma once

#include <string_view>

#include "connect/tasks/environment.hpp"

namespace moldau::connect {

inline constexpr std::string_view view_class_name = "moldau.connect.MaterializedView";

/// Runs a materialized view in a child process until the task is stopped. It starts the child again after a crash or a
/// retriable error, and the task is stalled meanwhile. Any other error fails the task.
void run_view_task(const environment& env);

}  // namespace moldau::connect
