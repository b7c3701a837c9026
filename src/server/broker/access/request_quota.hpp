#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/broker/request.hpp"

// `request_percentage` (KIP-124). A request costs the time that cores and workers are busy with it, not its waits. The
// cores are shared, so that time is measured in stretches: each runs to its first suspension, or to the end of a scope.
namespace moldau::broker {

class shard;

/// A flat charge for reading the request and writing the response, which are most of a small request's cost.
inline constexpr std::chrono::nanoseconds socket_charge = std::chrono::microseconds(20);

/// Runs `handler`, charges its time to the client, and puts the pause into the response. Also pauses a client whose
/// forwarded request the controller has throttled. Returns `handler` itself if no quota applies.
[[nodiscard]] rt::task<answer> enforce_request_quota(shard& at, request& what, rt::task<answer> handler);

/// The client's pause for its earlier requests, for a response in which `enforce_request_quota` can't find the field.
[[nodiscard]] std::int32_t request_pause_ms(shard& at, const request& what);

/// Charges its own lifetime to the request, on any thread. Don't suspend while it lives.
class request_stopwatch {
 public:
  request_stopwatch(rt::world& world, const request& what) : world_(world), what_(what) {
    if (what.busy_ns != nullptr) start();
  }
  request_stopwatch(const request_stopwatch&) = delete;
  request_stopwatch& operator=(const request_stopwatch&) = delete;
  ~request_stopwatch() {
    if (is_running_) stop();
  }

 private:
  void start();
  void stop();

  rt::world& world_;
  const request& what_;
  rt::time_point started_{};
  bool is_running_ = false;
};

namespace detail {
rt::task<void> run_timed(rt::world& world, const request& what, rt::task<void> work);
}

/// Charges `work` up to its first suspension to the request. `world` is the core that runs it.
[[nodiscard]] inline rt::task<void> timed_for(rt::world& world, const request& what, rt::task<void> work) {
  return what.busy_ns == nullptr ? std::move(work) : detail::run_timed(world, what, std::move(work));
}

}  // namespace moldau::broker
