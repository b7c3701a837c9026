#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <utility>

#include "client/runtime.hpp"
#include "core/rt/loop_thread.hpp"
#include "moldau/client/io_thread.hpp"

namespace moldau::client {

/// Creates a client's state. It holds timers and connections of the client's thread, and a shared thread (`shared`,
/// which may be null) keeps running after the client has gone. So the state is destroyed on that thread, whichever
/// thread drops the last reference.
template <typename State, typename... Arguments>
[[nodiscard]] std::shared_ptr<State> make_client_state(const std::shared_ptr<io_thread>& shared,
                                                       Arguments&&... arguments) {
  if (!shared) return std::make_shared<State>(std::forward<Arguments>(arguments)...);
  // Weak, since weak references to the state keep this function, and the thread's own timers hold such references.
  auto destroy = [home = std::weak_ptr(shared->loop()), process = this_process()](State* released) {
    std::unique_ptr<State> state(released);
    const std::shared_ptr<rt::loop_thread> thread = home.lock();
    if (!thread || thread->is_this_thread() || this_process() != process) return;
    std::promise<void> destroyed;
    const std::future<void> done = destroyed.get_future();
    thread->world().post([state = std::move(state), destroyed = std::move(destroyed)]() mutable {
      state.reset();
      destroyed.set_value();
    });
    done.wait();
  };
  return std::shared_ptr<State>(new State(std::forward<Arguments>(arguments)...), std::move(destroy));
}

}  // namespace moldau::client
