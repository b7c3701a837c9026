#include "core/rt/calls.hpp"

#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"

namespace moldau::rt {

void worker_call_base::await_suspend(std::coroutine_handle<> waiting) {
  home_.run_on_worker(
      [this] {
        try {
          run_(*this);
        } catch (...) {
          failure_ = std::current_exception();
        }
      },
      [waiting] { waiting.resume(); });
}

void worker_call_base::rethrow_failure() const {
  if (failure_) std::rethrow_exception(failure_);
}

bool core_call_base::await_suspend(std::coroutine_handle<> waiting) {
  if (core_ == home_.core()) {
    is_local_ = true;
    local_ = start_(*this);
    return local_.run().await_suspend(waiting);
  }
  home_.on_core(core_).post([this, waiting] { spawn(run_away(waiting)); });
  return true;
}

task<void> core_call_base::run_away(std::coroutine_handle<> waiting) {
  try {
    const any_task work = start_(*this);
    co_await work.run();
    take_(*this, work);
  } catch (...) {
    failure_ = std::current_exception();
  }
  // The caller may destroy this object as soon as the post is queued.
  home_.post([waiting] { waiting.resume(); });
}

void core_call_base::finish() {
  if (failure_) std::rethrow_exception(failure_);
  if (!is_local_) return;
  const any_task work = std::move(local_);
  work.run().await_resume();
  take_(*this, work);
}

}  // namespace moldau::rt
