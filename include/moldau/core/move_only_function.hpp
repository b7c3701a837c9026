#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>

namespace moldau {

#if defined(__cpp_lib_move_only_function) && defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16

using std::move_only_function;

#else

/// The part of `std::move_only_function` that moldau's headers use. libc++ lacks that class, and libstdc++ 16 has
/// changed its layout.
template <typename Signature>
class move_only_function;

/// Owns and calls one callable, which need not be copyable. Programs and the shared libraries exchange these objects,
/// so the members and their functions' signatures must stay compatible with those of libstdc++ 12 to 15. Those
/// pass small, trivially copyable arguments by value, so the libraries' callbacks can't have such an argument.
template <typename Result, typename... Arguments>
class move_only_function<Result(Arguments...)> {
 public:
  move_only_function() noexcept = default;
  move_only_function(std::nullptr_t) noexcept {}  // NOLINT(google-explicit-constructor)
  template <typename Callable>
    requires(!std::is_same_v<Callable, move_only_function> && std::is_invocable_r_v<Result, Callable&, Arguments...>)
  move_only_function(Callable callable) {  // NOLINT(google-explicit-constructor)
    if constexpr (requires { !(callable = nullptr); }) {
      if (!callable) return;
    }
    if constexpr (fits<Callable>) {
      store(std::move(callable));
    } else {
      store([boxed = std::make_unique<Callable>(std::move(callable))](Arguments&&... arguments) -> Result {
        return std::invoke_r<Result>(*boxed, std::forward<Arguments>(arguments)...);
      });
    }
  }
  move_only_function(move_only_function&& other) noexcept { take(other); }
  move_only_function& operator=(move_only_function other) noexcept {
    manage_(storage_, nullptr);
    take(other);
    return *this;
  }
  ~move_only_function() { manage_(storage_, nullptr); }

  explicit operator bool() const noexcept { return invoke_ != nullptr; }
  bool operator==(std::nullptr_t) const noexcept { return invoke_ == nullptr; }
  Result operator()(Arguments... arguments) { return invoke_(storage_, std::forward<Arguments>(arguments)...); }

 private:
  struct alignas(void*) storage {
    std::array<std::byte, 3 * sizeof(void*)> bytes;

    template <typename Callable>
    Callable& as() {
      return *std::launder(reinterpret_cast<Callable*>(bytes.data()));
    }
  };

  template <typename Callable>
  static constexpr bool fits = sizeof(Callable) <= sizeof(storage) && alignof(Callable) <= alignof(storage) &&
                               std::is_nothrow_move_constructible_v<Callable>;

  static void manage_nothing(storage& /*target*/, storage* /*source*/) noexcept {}

  template <typename Callable>
  void store(Callable callable) {
    ::new (storage_.bytes.data()) Callable(std::move(callable));
    manage_ = [](storage& target, storage* source) noexcept {
      if (source != nullptr) ::new (target.bytes.data()) Callable(std::move(source->template as<Callable>()));
      std::destroy_at(std::addressof((source != nullptr ? *source : target).template as<Callable>()));
    };
    invoke_ = [](storage& self, Arguments&&... arguments) -> Result {
      return std::invoke_r<Result>(self.template as<Callable>(), std::forward<Arguments>(arguments)...);
    };
  }

  void take(move_only_function& other) noexcept {
    manage_ = std::exchange(other.manage_, &manage_nothing);
    invoke_ = std::exchange(other.invoke_, nullptr);
    manage_(storage_, &other.storage_);
  }

  storage storage_{};
  /// Moves the callable out of `source`. Without a source, it destroys the one in `target`.
  void (*manage_)(storage& target, storage* source) noexcept = &manage_nothing;
  Result (*invoke_)(storage& self, Arguments&&... arguments) = nullptr;
};

#endif

}  // namespace moldau
