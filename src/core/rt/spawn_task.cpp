#include <exception>
#include <utility>

#include "core/rt/spawn.hpp"

namespace moldau::rt {

void spawn(task<void> what) {
  struct detached {
    struct promise_type : bytes::pooled {
      detached_frames::node place;
      detached get_return_object() noexcept {
        place.join(std::coroutine_handle<promise_type>::from_promise(*this));
        return {};
      }
      std::suspend_never initial_suspend() const noexcept { return {}; }
      std::suspend_never final_suspend() const noexcept { return {}; }
      void return_void() const noexcept {}
      void unhandled_exception() const { throw; }
    };
  };
  [](task<void> inner) -> detached { co_await std::move(inner); }(std::move(what));
}

void gate::spawn(task<void> what) {
  ++running_;
  rt::spawn(counted(std::move(what)));
}

task<void> gate::drained() {
  while (running_ > 0) {
    completion<bool> last;
    last_ = &last;
    co_await last;
  }
}

task<void> gate::counted(task<void> what) {
  std::exception_ptr failure;
  try {
    // What the task owns goes before the count falls: whoever waits for that may be about to take its world away.
    task<void> running = std::move(what);
    co_await std::move(running);
  } catch (...) {
    failure = std::current_exception();
  }
  // Not in a destructor: a frame that is destroyed unfinished must not resume whoever waits for the gate.
  if (--running_ == 0 && last_ != nullptr) std::exchange(last_, nullptr)->set(true);
  if (failure) std::rethrow_exception(failure);
}

}  // namespace moldau::rt
