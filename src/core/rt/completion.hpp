#pragma once

#include <coroutine>
#include <optional>
#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/slot.hpp"

namespace moldau::rt {

/// One value to come, awaited by one coroutine: the bridge from callbacks to `co_await`.
///
/// It lives where both sides can reach it (the awaiter's frame, a queue entry) and must outlive the call of `set`.
/// `set` may come before or after the await, once, on the same core; it resumes the awaiter at once, inside the call,
/// so the caller of `set` must be ready to be re-entered (or post it). Takes no memory beyond itself.
template <typename T>
class completion {
 public:
  completion() = default;
  completion(const completion&) = delete;
  completion& operator=(const completion&) = delete;

  void set(T value) {
    MOLDAU_ASSERT(!value_.is_set());
    value_.set(std::move(value));
    if (auto waiting = std::exchange(waiting_, nullptr)) waiting.resume();
  }
  [[nodiscard]] bool is_set() const { return value_.is_set(); }

  bool await_ready() const noexcept { return value_.is_set(); }
  void await_suspend(std::coroutine_handle<> awaiting) noexcept { waiting_ = awaiting; }
  T await_resume() { return value_.take(); }

 private:
  slot<T> value_;
  std::coroutine_handle<> waiting_;
};

}  // namespace moldau::rt
