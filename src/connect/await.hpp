#pragma once

#include <memory>
#include <utility>

#include "core/rt/completion.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/async.hpp"

namespace moldau::connect {

/// Waits for a client's answer, and goes on in `home`, which outlives the client.
template <typename T>
[[nodiscard]] rt::task<result<T>> on_home(rt::world& home, async<T> what) {
  const auto done = std::make_shared<rt::completion<result<T>>>();
  std::move(what).then([&home, waiting = std::weak_ptr(done)](result<T> value) {
    home.post([waiting, value = std::move(value)]() mutable {
      if (const auto there = waiting.lock()) there->set(std::move(value));
    });
  });
  co_return co_await *done;
}

}  // namespace moldau::connect
