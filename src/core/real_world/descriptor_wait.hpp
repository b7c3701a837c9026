#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "core/base/log.hpp"

/// Lets a server's file calls wait for a descriptor instead of failing, since a failed write takes a log directory
/// offline. Descriptors belong to the process, and so does this state. All functions are thread safe.
namespace moldau::real_world {

/// From now on, calls on worker threads wait, and the shortage is reported to `log`, whose sink must outlive them.
/// Work that keeps files open for long must check `rt::file_system::open_files` first, or the wait might never end.
void begin_descriptor_waits(base::logger log);
/// For a stop: calls fail again once `grace` has passed.
void end_descriptor_waits(std::chrono::milliseconds grace);
/// While this is true, free descriptors shouldn't go to new connections.
[[nodiscard]] bool is_descriptor_awaited();

/// Calls `attempt`, which returns 0 or an `errno` value, and again for as long as it lacks a descriptor and may wait.
/// Returns its last result.
[[nodiscard]] int await_descriptor(std::string_view path, const std::function<int()>& attempt);

}  // namespace moldau::real_world
