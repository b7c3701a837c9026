#pragma once

#include <atomic>
#include <coroutine>
#include <exception>
#include <optional>
#include <type_traits>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/block_pool.hpp"
#include "core/rt/slot.hpp"

namespace moldau::rt {

/// A lazily started coroutine: runs when awaited (or spawned, see spawn.hpp), on the executor of whoever awaits it, and
/// resumes its awaiter when done. Not thread safe: the whole chain lives on one core.
///
/// The task owns its frame: destroying an unfinished task destroys the frame, so what the frame waits for must have
/// been cancelled before. In practice tasks are awaited to their end.
template <typename T = void>
class [[nodiscard]] task;

namespace detail {

struct task_promise_base : bytes::pooled {
  std::coroutine_handle<> frame;
  std::coroutine_handle<> continuation = std::noop_coroutine();
  std::exception_ptr failure;
  /// Set by the first of two events: the task ends, or the awaiter that started it suspends. The second one continues
  /// the awaiter. It is atomic, because a client's thread may resume a task that awaits one of its calls.
  std::atomic<bool> has_first_arrived = false;

  [[nodiscard]] bool arrive_first() noexcept { return !has_first_arrived.exchange(true, std::memory_order_acq_rel); }

  struct final_awaiter {
    task_promise_base& promise;
    bool await_ready() const noexcept { return false; }
    std::coroutine_handle<> await_suspend(std::coroutine_handle<>) const noexcept {
      if (promise.arrive_first()) return std::noop_coroutine();
      return promise.continuation;
    }
    void await_resume() const noexcept {}
  };

  std::suspend_always initial_suspend() const noexcept { return {}; }
  final_awaiter final_suspend() noexcept { return {*this}; }
  void unhandled_exception() noexcept;
  void rethrow_failure() const {
    if (failure) [[unlikely]]
      rethrow();
  }

 private:
  [[noreturn]] void rethrow() const;
};

template <typename T>
struct task_promise : task_promise_base {
  slot<T> value;

  task<T> get_return_object() noexcept;
  template <typename U>
    requires std::is_convertible_v<U&&, T>
  void return_value(U&& v) {
    value.set(std::forward<U>(v));
  }
};

template <>
struct task_promise<void> : task_promise_base {
  [[no_unique_address]] slot<void> value;

  task<void> get_return_object() noexcept;
  void return_void() const noexcept {}
};

struct task_awaiter {
  task_promise_base* promise;
  bool await_ready() const noexcept { return false; }
  /// Calls the task instead of returning its handle. GCC makes that transfer a tail call only when it optimises, so a
  /// loop over tasks that never suspend would overflow the stack in other builds.
  bool await_suspend(std::coroutine_handle<> awaiting) const noexcept {
    promise->continuation = awaiting;
    promise->frame.resume();
    return promise->arrive_first();
  }
  void await_resume() const { promise->rethrow_failure(); }
};

template <typename T>
struct task_value_awaiter : task_awaiter {
  T await_resume() const {
    promise->rethrow_failure();
    return static_cast<task_promise<T>*>(promise)->value.take();
  }
};

}  // namespace detail

/// A task of any value type. A coroutine is expensive to compile, so code that runs tasks for many types is written
/// once with this class, and only the few lines that need the value are templates.
class [[nodiscard]] any_task {
 public:
  any_task() = default;
  any_task(any_task&& other) noexcept : promise_(other.promise_) { other.promise_ = nullptr; }
  any_task& operator=(any_task&& other) noexcept {
    std::swap(promise_, other.promise_);
    return *this;
  }
  ~any_task() {
    if (promise_ != nullptr) promise_->frame.destroy();
  }

  /// `co_await t.run()` runs the task to its end and rethrows its exception. The value stays in the task.
  [[nodiscard]] detail::task_awaiter run() const noexcept { return {promise_}; }
  /// The value, after `run`. `T` must be the type that the task was made with.
  template <typename T>
  [[nodiscard]] slot<T>& value() const noexcept {
    return static_cast<detail::task_promise<T>*>(promise_)->value;
  }

 protected:
  explicit any_task(detail::task_promise_base& promise) noexcept : promise_(&promise) {}

  detail::task_promise_base* promise_ = nullptr;
};

template <typename T>
class [[nodiscard]] task : public any_task {
 public:
  using value_type = T;
  using promise_type = detail::task_promise<T>;

  task() = default;
  explicit task(promise_type& promise) noexcept : any_task(promise) {}

  detail::task_value_awaiter<T> operator co_await() && noexcept { return {{promise_}}; }
};

namespace detail {
template <typename T>
task<T> task_promise<T>::get_return_object() noexcept {
  frame = std::coroutine_handle<task_promise>::from_promise(*this);
  return task<T>(*this);
}
inline task<void> task_promise<void>::get_return_object() noexcept {
  frame = std::coroutine_handle<task_promise>::from_promise(*this);
  return task<void>(*this);
}
}  // namespace detail

}  // namespace moldau::rt
