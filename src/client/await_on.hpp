#pragma once

#include <memory>
#include <mutex>
#include <utility>

#include "core/rt/completion.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/async.hpp"

namespace moldau::client {

/// Waits for somebody else's async, which may become ready on any thread, and goes on in `home`. It may also become
/// ready when whoever waits, and `home` with it, has gone.
template <typename T>
[[nodiscard]] rt::task<result<T>> await_on(rt::world& home, async<T> what) {
  struct crossing {
    std::mutex mutex;
    /// Null once nobody waits.
    rt::world* home;
    rt::completion<result<T>> done;
  };
  const auto shared = std::make_shared<crossing>();
  shared->home = &home;
  struct waiting {
    crossing& in;
    ~waiting() {
      const std::lock_guard held(in.mutex);
      in.home = nullptr;
    }
  };
  const waiting here{*shared};
  std::move(what).then([shared](result<T> value) {
    const std::lock_guard held(shared->mutex);
    if (shared->home == nullptr) return;
    shared->home->post([weak = std::weak_ptr(shared), value = std::move(value)]() mutable {
      if (const auto there = weak.lock(); there && there->home != nullptr) there->done.set(std::move(value));
    });
  });
  co_return co_await shared->done;
}

}  // namespace moldau::client
