#pragma once

#include <new>
#include <utility>

namespace moldau::rt {

/// Storage for a value that is set once and taken once. Every task has one for its own type, and `std::optional` would
/// take several times as long to compile.
template <typename T>
class slot {
 public:
  slot() noexcept {}
  slot(const slot&) = delete;
  slot& operator=(const slot&) = delete;
  ~slot() {
    if (is_set_) value_.~T();
  }

  [[nodiscard]] bool is_set() const noexcept { return is_set_; }
  /// The slot must be empty.
  template <typename U>
  void set(U&& value) {
    ::new (static_cast<void*>(__builtin_addressof(value_))) T(static_cast<U&&>(value));
    is_set_ = true;
  }
  /// The slot must be set.
  [[nodiscard]] T& get() noexcept { return value_; }
  [[nodiscard]] T take() { return static_cast<T&&>(value_); }

 private:
  union {
    T value_;
  };
  bool is_set_ = false;
};

template <>
class slot<void> {
 public:
  void take() const noexcept {}
};

}  // namespace moldau::rt
