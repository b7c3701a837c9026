#pragma once

#include <chrono>
#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "core/base/log.hpp"
#include "core/rt/calls.hpp"
#include "core/rt/completion.hpp"
#include "core/rt/file.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"

namespace moldau::rt {

/// A point on the monotonic clock, in nanoseconds; only differences mean anything.
using time_point = std::chrono::time_point<std::chrono::steady_clock, std::chrono::nanoseconds>;
using duration = std::chrono::nanoseconds;

using work = std::move_only_function<void()>;

/// A timer that was set; destroying it or `cancel` keeps it from firing. Belongs to the core that set it.
class timer {
 public:
  virtual ~timer() = default;
  virtual void cancel() = 0;
};

/// Everything that moldau takes from outside itself, as one core sees it: clocks, timers, random numbers, its own
/// queue, the host's other cores, worker threads, files and sockets.
///
/// A host owns one world a core. All calls are made on the world's own core, but for `post`, which any thread may call.
/// The real one is `real_world`, the simulated one `testing/sim`; code that takes a world can't tell which it has.
class world {
 public:
  virtual ~world() = default;

  [[nodiscard]] virtual time_point now() const = 0;
  /// Milliseconds since 1970, by a clock that may step.
  [[nodiscard]] virtual std::int64_t wall_ms() const = 0;
  /// 64 random bits.
  [[nodiscard]] virtual std::uint64_t random() = 0;

  /// Runs `what` on this core, after what is queued already. Any thread may call it.
  virtual void post(work what) = 0;
  /// Runs `what` on this core once `at` has come. Keep the handle: dropping it cancels.
  [[nodiscard]] virtual std::unique_ptr<timer> post_at(time_point at, work what) = 0;

  [[nodiscard]] virtual unsigned core() const = 0;
  [[nodiscard]] virtual unsigned core_count() const = 0;
  /// The world of another core of this host: `post` on it is how work crosses. Work from one core to another stays in
  /// order.
  [[nodiscard]] virtual world& on_core(unsigned index) = 0;

  [[nodiscard]] virtual file_system& files() = 0;
  [[nodiscard]] virtual transport& net() = 0;
  [[nodiscard]] virtual const base::logger& log() const = 0;

  /// Runs `what` on a worker thread, where it may block, and `then` back on this core.
  virtual void run_on_worker(work what, work then) = 0;

  /// `co_await w.offload([&] { return …; })`: a blocking call on a worker, its result here. References into the
  /// awaiting frame are fine. Exceptions travel back.
  template <typename F>
  [[nodiscard]] worker_call<F> offload(F what) {
    return {*this, std::move(what)};
  }

  /// `co_await w.sleep_until(t)`.
  [[nodiscard]] auto sleep_until(time_point at) {
    struct awaiter {
      world& self;
      time_point at;
      std::unique_ptr<timer> pending;
      bool await_ready() const noexcept { return false; }
      void await_suspend(std::coroutine_handle<> waiting) {
        pending = self.post_at(at, [waiting] { waiting.resume(); });
      }
      void await_resume() const noexcept {}
    };
    return awaiter{*this, at, nullptr};
  }
  [[nodiscard]] auto sleep_for(duration time) { return sleep_until(now() + time); }

  /// `co_await here.call_on(core, fn)`: runs the coroutine that `fn()` returns on that core and brings its value back.
  /// On the own core it is a plain await. References into the awaiting frame are fine as long as both sides take care
  /// to touch them in turn. The result is an awaiter, not a task: await it where it is made.
  template <typename F>
  [[nodiscard]] core_call<F> call_on(unsigned index, F fn) {
    return {*this, index, std::move(fn)};
  }
  /// `call_on` as a task, which can be returned or spawned.
  template <typename F>
  auto task_on(unsigned index, F fn) -> std::invoke_result_t<F&> {
    co_return co_await call_on(index, std::move(fn));
  }
};

}  // namespace moldau::rt
