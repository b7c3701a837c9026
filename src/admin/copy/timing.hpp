#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "moldau/core/async.hpp"

namespace moldau::copy {

/// The clock and the waits of a backup or a restore, so that both can run in the simulator. Any thread may use it.
struct timing {
  std::function<std::int64_t()> wall_ms;
  std::function<void(std::int64_t ms)> sleep_ms;
  /// Runs a simulation until the condition holds. Empty in the real world, where a wait blocks the thread.
  std::function<void(const std::function<bool()>&)> simulate_until = {};

  template <typename T>
  [[nodiscard]] result<T> wait(async<T> call) const {
    if (!simulate_until) return call.get();
    simulate_until([&] { return call.is_ready(); });
    if (!call.is_ready()) return fail(errc::timed_out, "the simulation has ended before the call");
    std::optional<result<T>> out;
    std::move(call).then([&](result<T> value) { out = std::move(value); });
    return std::move(out).value();
  }
};

}  // namespace moldau::copy
