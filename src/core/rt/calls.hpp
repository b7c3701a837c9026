#pragma once

#include <coroutine>
#include <exception>
#include <type_traits>
#include <utility>

#include "core/rt/slot.hpp"
#include "core/rt/task.hpp"

/// The awaiters of `world::offload` and `world::call_on`. Each has a base that isn't a template, so a call site
/// compiles only the lines that call its function.
namespace moldau::rt {

class world;

class worker_call_base {
 public:
  worker_call_base(const worker_call_base&) = delete;
  worker_call_base& operator=(const worker_call_base&) = delete;

  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> waiting);

 protected:
  using body = void (*)(worker_call_base&);
  worker_call_base(world& home, body run) : home_(home), run_(run) {}
  ~worker_call_base() = default;
  void rethrow_failure() const;

 private:
  world& home_;
  body run_;
  std::exception_ptr failure_;
};

template <typename F>
class worker_call final : public worker_call_base {
  using value_type = std::invoke_result_t<F&>;

 public:
  worker_call(world& home, F&& function) : worker_call_base(home, &run), function_(std::move(function)) {}

  value_type await_resume() {
    rethrow_failure();
    return value_.take();
  }

 private:
  static void run(worker_call_base& base) {
    auto& self = static_cast<worker_call&>(base);
    if constexpr (std::is_void_v<value_type>) {
      self.function_();
    } else {
      self.value_.set(self.function_());
    }
  }

  F function_;
  slot<std::remove_const_t<value_type>> value_;
};

class core_call_base {
 public:
  core_call_base(const core_call_base&) = delete;
  core_call_base& operator=(const core_call_base&) = delete;

  bool await_ready() const noexcept { return false; }
  bool await_suspend(std::coroutine_handle<> waiting);

 protected:
  using starter = any_task (*)(core_call_base&);
  using taker = void (*)(core_call_base&, const any_task&);
  core_call_base(world& home, unsigned core, starter start, taker take)
      : home_(home), core_(core), start_(start), take_(take) {}
  ~core_call_base() = default;
  /// Ensures that the value has been taken, or rethrows the task's exception.
  void finish();

 private:
  /// The task is made, run and destroyed on its own core.
  task<void> run_away(std::coroutine_handle<> waiting);

  world& home_;
  unsigned core_;
  starter start_;
  taker take_;
  bool is_local_ = false;
  any_task local_;
  std::exception_ptr failure_;
};

template <typename F>
class core_call final : public core_call_base {
  using value_type = std::invoke_result_t<F&>::value_type;

 public:
  core_call(world& home, unsigned core, F&& function)
      : core_call_base(home, core, &start, &take), function_(std::move(function)) {}

  value_type await_resume() {
    finish();
    return value_.take();
  }

 private:
  static any_task start(core_call_base& base) { return static_cast<core_call&>(base).function_(); }
  static void take([[maybe_unused]] core_call_base& base, [[maybe_unused]] const any_task& done) {
    if constexpr (!std::is_void_v<value_type>) {
      static_cast<core_call&>(base).value_.set(std::move(done.value<value_type>().get()));
    }
  }

  F function_;
  slot<value_type> value_;
};

}  // namespace moldau::rt
