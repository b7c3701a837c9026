#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace moldau {

#ifdef __cpp_lib_move_only_function

using std::move_only_function;

#else

/// The part of `std::move_only_function` that moldau's headers use, for standard libraries that lack it, such as
/// libc++.
template <typename Signature>
class move_only_function;

/// Owns and calls one callable, which need not be copyable.
template <typename Result, typename... Arguments>
class move_only_function<Result(Arguments...)> {
 public:
  move_only_function() = default;
  move_only_function(std::nullptr_t) {}  // NOLINT(google-explicit-constructor)
  template <typename Callable>
    requires(!std::is_same_v<Callable, move_only_function> && std::is_invocable_r_v<Result, Callable&, Arguments...>)
  move_only_function(Callable callable) {  // NOLINT(google-explicit-constructor)
    if constexpr (std::is_pointer_v<Callable> || std::is_member_pointer_v<Callable>) {
      if (callable == nullptr) return;
    }
    target_ = std::make_unique<holder<Callable> >(std::move(callable));
  }

  explicit operator bool() const noexcept { return target_ != nullptr; }
  bool operator==(std::nullptr_t) const noexcept { return target_ == nullptr; }
  Result operator()(Arguments... arguments) { return target_->call(std::forward<Arguments>(arguments)...); }

 private:
  struct target {
    virtual ~target() = default;
    virtual Result call(Arguments&&... arguments) = 0;
  };
  template <typename Callable>
  struct holder final : target {
    explicit holder(Callable&& from) : callable(std::move(from)) {}
    Result call(Arguments&&... arguments) override {
      return std::invoke_r<Result>(callable, std::forward<Arguments>(arguments)...);
    }

    Callable callable;
  };

  std::unique_ptr<target> target_;
};

#endif

}  // namespace moldau
