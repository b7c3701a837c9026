#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "core/rt/loop_thread.hpp"
#include "moldau/client/options.hpp"

namespace moldau::client {

/// A thread on the real clock and network. Defined in `factory/`, the only place that knows what the real world is made
/// of.
[[nodiscard]] std::unique_ptr<rt::loop_thread> make_loop_thread(
    std::function<void(log_severity, std::string_view)> log);

/// `real_world::make_signal_safe_post` for the world of such a thread.
[[nodiscard]] std::move_only_function<void() const> make_signal_safe_post(rt::world& world, rt::work work);

}  // namespace moldau::client
