#pragma once

#include <concepts>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "moldau/streams/calls.hpp"

/// Calls the functions of `aggregate`, and refuses those whose work would be lost.
namespace moldau::streams::detail {

/// `add` of `aggregate` takes the aggregate and the value, with or without the key in between.
template <typename F, typename K, typename V, typename A>
inline constexpr bool adds_to =
    std::is_invocable_v<F&, A&, const V&> || std::is_invocable_v<F&, A&, const K&, const V&>;

template <typename T>
struct without_optional : std::type_identity<T> {};
template <typename T>
struct without_optional<std::optional<T>> : std::type_identity<T> {};

/// Whether the function can change its first argument.
template <typename F, typename A, typename... Rest>
consteval bool takes_mutable_reference() {
  if constexpr (!std::is_invocable_v<F&, A, const Rest&...>) {
    return true;
  } else if constexpr (!std::is_void_v<typename last_parameter<F>::type>) {
    return false;
  } else if constexpr (requires(F& function, A& first, const Rest&... rest) { function({first}, rest...); }) {
    // No type is deduced from braces, so the parameter has a fixed one.
    return false;
  } else {
    // With this template argument, `auto` still takes an lvalue, and `auto&&` doesn't.
    return !requires(F& function, A& first, const Rest&... rest) { function.template operator()<A>(first, rest...); };
  }
}

/// Whether the result of a function that can change the aggregate in place could also be the new aggregate.
template <typename Result, typename A>
consteval bool could_be_aggregate() {
  using plain = std::remove_cvref_t<Result>;
  if constexpr (std::is_same_v<plain, A> && !std::is_same_v<Result, A&>) {
    return true;
  } else if constexpr (!std::is_same_v<Result, std::add_lvalue_reference_t<plain>>) {
    // Anything converts to a JSON value, and a `bool` is a status.
    constexpr bool takes_anything = std::is_convertible_v<int, A> && std::is_convertible_v<const char*, A>;
    constexpr bool is_status = std::is_same_v<plain, bool> && !std::is_same_v<A, std::optional<bool>>;
    return std::is_convertible_v<Result, A> && !takes_anything && !is_status;
  } else {
    // The aggregate itself, or a part of it.
    return false;
  }
}

/// Converts the result of a function that left the aggregate as it was.
template <typename Number, typename Result>
[[nodiscard]] Number result_as_number(Result given, const std::optional<Number>& aggregate) {
  // Arithmetic with the aggregate never gives a narrower type, so this may be a status.
  if (!std::is_same_v<std::common_type_t<Number, Result>, Result> && aggregate != static_cast<Number>(given)) {
    throw record_refused(
        "aggregate: its function takes the aggregate by reference and returns a number of another type: return the "
        "aggregate's type, or nothing");
  }
  if constexpr (!std::is_same_v<Number, Result>) {
    const auto exact = static_cast<long double>(given);
    if (!(exact >= std::numeric_limits<Number>::lowest() && exact <= std::numeric_limits<Number>::max()) ||
        std::not_equal_to<long double>()(static_cast<Number>(given), exact)) {
      throw record_refused(
          "aggregate: its function returns a number that the aggregate can't hold: give the first aggregate that type");
    }
  }
  return static_cast<Number>(given);
}

/// Calls an adder, a subtractor or a merger, which either changes the aggregate in place or returns the new one.
template <typename A, typename F, typename... Rest>
void update_aggregate(F& function, A& aggregate, const Rest&... rest) {
  using returned = std::invoke_result_t<F&, A&, const Rest&...>;
  using content = typename without_optional<A>::type;
  constexpr bool takes_rvalue = std::is_invocable_v<F&, A, const Rest&...>;
  constexpr bool is_status = std::is_same_v<returned, bool> && !std::is_same_v<content, bool>;
  if constexpr (takes_rvalue && std::is_convertible_v<returned, A> && !is_status) {
    static_assert(
        !std::is_arithmetic_v<A> || requires { A{function(aggregate, rest...)}; },
        "aggregate: its function returns a number that the aggregate can't hold: give the first aggregate "
        "that type");
    A next = function(aggregate, rest...);
    aggregate = std::move(next);
  } else if constexpr (takes_rvalue && std::is_convertible_v<returned, A> &&
                       !takes_mutable_reference<F, A, Rest...>()) {
    aggregate = function(aggregate, rest...);
  } else if constexpr (!could_be_aggregate<returned, A>()) {
    // A pointer is changed through its copy.
    constexpr bool is_pointer = !moldau::detail::is_optional<A> && requires { *aggregate; };
    static_assert(is_pointer || takes_mutable_reference<F, A, Rest...>(),
                  "aggregate: its function must take the aggregate by reference, or return the new one");
    static_cast<void>(function(aggregate, rest...));
  } else if constexpr (std::is_arithmetic_v<content> && (std::is_arithmetic_v<A> || !std::is_same_v<returned, A>)) {
    // `return sum++` works in place, `return sum + 1` doesn't.
    const A before = aggregate;
    const auto next = function(aggregate, rest...);
    if (std::not_equal_to<A>()(aggregate, before)) return;
    if constexpr (std::is_arithmetic_v<decltype(next)>) {
      aggregate = result_as_number<content>(next, aggregate);
    } else {
      aggregate = next;
    }
  } else if constexpr (!std::is_same_v<std::remove_cvref_t<returned>, A> &&
                       !std::is_same_v<std::remove_cvref_t<returned>, content> &&
                       !std::is_same_v<returned, std::nullopt_t> && std::equality_comparable<A>) {
    // The result merely converts to the aggregate, so a change in place wins.
    const A before = aggregate;
    A next = function(aggregate, rest...);
    if (aggregate == before) aggregate = std::move(next);
  } else {
    A next = function(aggregate, rest...);
    aggregate = std::move(next);
  }
}

template <typename T>
concept has_samples = (std::is_arithmetic_v<T> && !std::is_same_v<T, bool>) || std::is_same_v<T, std::string>;

template <has_samples T>
constexpr T make_sample(int number) {
  if constexpr (std::is_arithmetic_v<T>) {
    return static_cast<T>(number);
  } else {
    // Long enough for the heap: not every compiler can evaluate a short string.
    return T(32, static_cast<char>(number));
  }
}

/// Whether the function ignores its first two arguments, and adds one to the last.
template <typename F, typename K, typename V, typename A>
constexpr bool counts_in_last_argument() {
  // A function that reads or copies this key is no constant expression.
  union unread_key {
    constexpr unread_key() : none() {}
    constexpr ~unread_key() {}
    char none;
    K key;
  } const second;
  const V last = make_sample<V>(20);
  for (const int number : {0, 3, 100}) {
    A first = make_sample<A>(number);
    if (std::not_equal_to<V>()(static_cast<V>(F()(first, second.key, last)), make_sample<V>(21))) return false;
  }
  return true;
}

/// Whether the function ignores its first argument, and adds one or its second argument to the last.
template <typename F, typename K, typename V, typename A>
constexpr bool adds_to_last_argument() {
  const K second = make_sample<K>(7);
  const V last = make_sample<V>(20);
  for (const int number : {0, 3, 100}) {
    A first = make_sample<A>(number);
    const auto got = static_cast<V>(F()(first, second, last));
    if constexpr (std::is_arithmetic_v<V>) {
      if (std::not_equal_to<V>()(got, 21) && std::not_equal_to<V>()(got, 27)) return false;
    } else if constexpr (std::is_same_v<K, V>) {
      if (!got.starts_with(last) || !got.ends_with(second)) return false;
    } else {
      return false;
    }
  }
  return true;
}

/// Java's order is (key, value, aggregate). If the types allow both orders, the compiler tries the function out.
template <typename F, typename K, typename V, typename A>
concept has_java_order = has_samples<V> && has_samples<A> && std::is_empty_v<F> && std::is_default_constructible_v<F> &&
                         std::is_invocable_r_v<V, F, A&, const K&, const V&> &&
                         (std::bool_constant<counts_in_last_argument<F, K, V, A>()>::value ||
                          (has_samples<K> && std::bool_constant<adds_to_last_argument<F, K, V, A>()>::value));

}  // namespace moldau::streams::detail
