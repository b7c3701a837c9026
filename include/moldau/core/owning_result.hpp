#pragma once

// result.hpp includes this header for compilers that need it. For other compilers it is empty.
#if __cpp_range_based_for < 202211L

#include <expected>
#include <functional>
#include <type_traits>
#include <utility>

namespace moldau {
struct error;
namespace client {
struct record_error;
}
}  // namespace moldau

namespace moldau::detail {

/// Whether `E` is the error of a `result`, or of a typed record.
template <typename E>
inline constexpr bool is_library_error = std::is_same_v<E, error> || std::is_same_v<E, client::record_error>;

/// The same error under another name, for which `std::expected` isn't specialised.
template <typename E>
struct stored_error : E {
  stored_error() = default;
  stored_error(E why) : E(std::move(why)) {}  // NOLINT(google-explicit-constructor)
};

}  // namespace moldau::detail

/// A `result` whose `value()`, `*` and `error()` return by value when it is a temporary.
///
/// Before GCC 15 and clang 19, a range loop keeps only its last temporary alive (P2718), so
/// `for (auto& batch : poll().get().value().batches)` would read a destroyed result. A specialisation keeps the type's
/// name and layout, and with them the libraries' symbols. The ABI tag separates its functions from the standard ones in
/// objects that another compiler has built.
template <typename T, typename E>
  requires(moldau::detail::is_library_error<E> && std::is_object_v<T>)
class std::expected<T, E> : public std::expected<T, moldau::detail::stored_error<E>> {
  using base = std::expected<T, moldau::detail::stored_error<E>>;

 public:
  using error_type = E;
  using unexpected_type = std::unexpected<E>;
  template <typename U>
  using rebind = std::expected<U, E>;

  using base::base;
  expected() = default;

  /// Assigns a value, such as a braced list. Errors and other results are converted first.
  template <typename U = T>
    requires(!std::is_base_of_v<base, std::remove_cvref_t<U>> && std::is_constructible_v<T, U> &&
             std::is_assignable_v<T&, U>)
  constexpr expected& operator=(U&& other) {
    base::operator=(std::forward<U>(other));
    return *this;
  }

  using base::operator*;
  [[gnu::abi_tag("owning")]] constexpr T operator*() && { return std::move(**this); }

  constexpr const T& value() const& { return this->has_value() ? **this : throw std::bad_expected_access<E>(error()); }
  constexpr T& value() & { return this->has_value() ? **this : throw std::bad_expected_access<E>(error()); }
  constexpr const T&& value() const&& { return std::move(value()); }
  [[gnu::abi_tag("owning")]] constexpr T value() && { return std::move(value()); }

  constexpr const E& error() const& noexcept { return base::error(); }
  constexpr E& error() & noexcept { return base::error(); }
  constexpr const E&& error() const&& noexcept { return std::move(error()); }
  [[gnu::abi_tag("owning")]] constexpr E error() && { return std::move(error()); }

  // The base's comparisons would be ambiguous with their own reversed forms.
  template <typename U, typename G>
  constexpr bool operator==(const std::expected<U, G>& other) const {
    if (this->has_value() != other.has_value()) return false;
    return this->has_value() ? static_cast<bool>(**this == *other) : static_cast<bool>(error() == other.error());
  }
  template <typename G>
  constexpr bool operator==(const std::unexpected<G>& other) const {
    return !this->has_value() && static_cast<bool>(error() == other.error());
  }
  template <typename U>
  constexpr bool operator==(const U& other) const {
    return this->has_value() && static_cast<bool>(**this == other);
  }

  // The standard's versions, in libraries that have them, would insist on the base's error type.
  template <typename F>
  constexpr auto and_then(F&& next) & {
    return and_then_of(*this, std::forward<F>(next));
  }
  template <typename F>
  constexpr auto and_then(F&& next) const& {
    return and_then_of(*this, std::forward<F>(next));
  }
  template <typename F>
  constexpr auto and_then(F&& next) && {
    return and_then_of(std::move(*this), std::forward<F>(next));
  }
  template <typename F>
  constexpr auto transform(F&& change) & {
    return transform_of(*this, std::forward<F>(change));
  }
  template <typename F>
  constexpr auto transform(F&& change) const& {
    return transform_of(*this, std::forward<F>(change));
  }
  template <typename F>
  constexpr auto transform(F&& change) && {
    return transform_of(std::move(*this), std::forward<F>(change));
  }

 private:
  template <typename Self, typename F>
  static constexpr auto and_then_of(Self&& self, F&& next) {
    using out = std::remove_cvref_t<std::invoke_result_t<F, decltype(*std::forward<Self>(self))>>;
    if (!self.has_value()) return out(std::unexpect, std::forward<Self>(self).error());
    return out(std::invoke(std::forward<F>(next), *std::forward<Self>(self)));
  }
  template <typename Self, typename F>
  static constexpr auto transform_of(Self&& self, F&& change) {
    using out = rebind<std::remove_cv_t<std::invoke_result_t<F, decltype(*std::forward<Self>(self))>>>;
    if (!self.has_value()) return out(std::unexpect, std::forward<Self>(self).error());
    if constexpr (std::is_void_v<typename out::value_type>) {
      std::invoke(std::forward<F>(change), *std::forward<Self>(self));
      return out();
    } else {
      return out(std::in_place, std::invoke(std::forward<F>(change), *std::forward<Self>(self)));
    }
  }
};

#endif
