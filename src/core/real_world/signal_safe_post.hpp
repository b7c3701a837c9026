#pragma once

#include <functional>

#include "core/rt/world.hpp"

namespace moldau::real_world {

/// Returns a function that makes `world`, a core of a `host`, run `work` soon. Unlike `post` it takes no lock and no
/// memory, so a signal handler may call it. Several calls may cause one run. It may outlive the host.
///
/// The function is empty if the process has no file descriptors left.
[[nodiscard]] std::move_only_function<void() const> make_signal_safe_post(rt::world& world, rt::work work);

}  // namespace moldau::real_world
