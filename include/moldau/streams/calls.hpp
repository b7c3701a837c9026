#pragma once

#include <concepts>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "moldau/streams/processor.hpp"

/// How the typed steps call their users' functions.
namespace moldau::streams::detail {

template <typename F, typename K, typename V>
inline constexpr bool takes_both = std::is_invocable_v<F&, const K&, const V&>;
template <typename F, typename V>
inline constexpr bool takes_value = std::is_invocable_v<F&, const V&>;
/// Functions of a step take the key and the value, or the value alone.
template <typename F, typename K, typename V>
inline constexpr bool takes_record = takes_both<F, K, V> || takes_value<F, V>;

/// The key of a record. Most functions ignore the key, and many records have none: they see a key made by default. Who
/// needs the difference makes the key's type `std::optional`.
template <typename K>
[[nodiscard]] const K& key_of(const void* key) {
  if (key == nullptr && !moldau::detail::is_optional<K>) {
    if constexpr (std::default_initializable<K>) {
      // Never destroyed, since a global application may still run at exit.
      static const K* const none = new K{};
      return *none;
    } else {
      throw record_refused("the key is null, and its type has no null: std::optional has");
    }
  }
  return value_at<K>(key);
}

template <typename V>
[[nodiscard]] const V& present_value(const void* value) {
  if (value == nullptr && !moldau::detail::is_optional<V>) throw value_is_null();
  return value_at<V>(value);
}

/// The type of a function's last parameter; void for a template, whose parameters aren't known.
template <typename F>
struct last_parameter {
  using type = void;
};
template <typename... A>
struct last_of {
  using type = void;
};
template <typename First, typename... Rest>
struct last_of<First, Rest...> {
  using type = typename last_of<Rest...>::type;
};
template <typename Last>
struct last_of<Last> {
  using type = Last;
};
template <typename R, typename... A>
struct last_parameter<R (*)(A...)> : last_of<A...> {};
template <typename C, typename R, typename... A>
struct last_parameter<R (C::*)(A...)> : last_of<A...> {};
template <typename C, typename R, typename... A>
struct last_parameter<R (C::*)(A...) const> : last_of<A...> {};
template <typename F>
  requires requires { &F::operator(); }
struct last_parameter<F> : last_parameter<decltype(&F::operator())> {};

/// The function wants to see nulls of a stream whose type has none: it takes `std::optional<V>`.
template <typename F, typename V>
inline constexpr bool wants_nulls =
    std::is_same_v<std::remove_cvref_t<typename last_parameter<F>::type>, std::optional<V>>;

/// Whether the function can be called with this value: a function that takes `V` isn't called with null.
template <typename F, typename V>
[[nodiscard]] bool can_take(const void* value) {
  return value != nullptr || moldau::detail::is_optional<V> || wants_nulls<F, V>;
}

template <typename K, typename V, typename F>
decltype(auto) call(F& function, const void* key, const void* value) {
  if constexpr (wants_nulls<F, V>) {
    std::optional<V> with_null;
    if (value != nullptr) with_null = value_at<V>(value);
    if constexpr (std::is_invocable_v<F&, const K&, const std::optional<V>&>) {
      return function(key_of<K>(key), with_null);
    } else {
      return function(with_null);
    }
  } else if constexpr (takes_both<F, K, V>) {
    return function(key_of<K>(key), present_value<V>(value));
  } else if constexpr (std::is_member_pointer_v<F>) {
    return std::invoke(function, present_value<V>(value));
  } else {
    return function(present_value<V>(value));
  }
}

template <typename F, typename K, typename V>
struct call_type {
  using type = decltype(call<K, V>(std::declval<F&>(), nullptr, nullptr));
};
template <typename F, typename K, typename V>
using result_of = std::remove_cvref_t<typename call_type<F, K, V>::type>;

template <typename T>
inline constexpr bool is_pair = false;
template <typename A, typename B>
inline constexpr bool is_pair<std::pair<A, B>> = true;

/// A node whose whole work is one function of the record and the node.
template <typename Work>
class function_processor final : public processor {
 public:
  explicit function_processor(Work work) : work_(std::move(work)) {}
  void process(const untyped_record& in) override { work_(in, here()); }

 private:
  Work work_;
};

/// Every task gets a copy of `work`.
template <typename Work>
[[nodiscard]] processor_supplier supply(Work work) {
  return [work = std::move(work)]() -> std::unique_ptr<processor> {
    return std::make_unique<function_processor<Work>>(work);
  };
}

}  // namespace moldau::streams::detail
