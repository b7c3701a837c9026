#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "moldau/core/export.hpp"
#include "moldau/streams/calls.hpp"
#include "moldau/streams/join_windows.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/stream.hpp"
#include "moldau/streams/table.hpp"

namespace moldau::streams {

/// Makes one value of two, of which one may be null, by a function whose types only it knows.
struct value_joiner {
  /// `room` holds the result.
  std::function<const void*(const void* key, const void* left, const void* right, any_value& room)> join;
  std::function<std::unique_ptr<any_value>()> make_room;
};

/// The step behind a windowed join of two streams.
[[nodiscard]] MOLDAU_API flow_position join_streams(const flow_position& left, const flow_position& right,
                                                    value_joiner how, join_kind kind, const join_windows& windows,
                                                    const join_options& options);
/// `kind`: inner or left. With a grace period the table must be versioned.
[[nodiscard]] MOLDAU_API flow_position join_table(const flow_position& left, const table_position& right,
                                                  value_joiner how, join_kind kind, std::string name,
                                                  std::optional<join_grace> grace = {});
/// `choose`: the key of a record's row, or null.
[[nodiscard]] MOLDAU_API flow_position join_global_table(
    const flow_position& left, const table_position& right,
    std::function<const void*(const untyped_record& record, any_value& room)> choose,
    std::function<std::unique_ptr<any_value>()> make_key_room, value_joiner how, join_kind kind, std::string name);
/// `value`: the serde of the results, needed only for a store.
[[nodiscard]] MOLDAU_API table_position join_tables(const table_position& left, const table_position& right,
                                                    value_joiner how, join_kind kind, serde_ptr value,
                                                    const store_options& options);

/// A foreign-key join, by functions whose types only they know.
struct foreign_key_join {
  /// The key of the right row that a left row names, or null. `room` is a value of the right table's key serde.
  std::function<const void*(const untyped_record& row, any_value& room)> choose;
  value_joiner how;
  /// Inner or left.
  join_kind kind = join_kind::inner;
  /// The serde of the results, needed only for a store.
  serde_ptr value = {};
  key_partitioner right_partition_of = {};
};

/// The step behind a foreign-key join of two tables.
[[nodiscard]] MOLDAU_API table_position join_by_foreign_key(const table_position& left, const table_position& right,
                                                            foreign_key_join join, const store_options& options);

namespace detail {

/// How a join's function sees a side: a reference, or a pointer if there may be nothing. An `std::optional` is its own
/// nothing.
template <typename T, bool may_miss>
[[nodiscard]] decltype(auto) side_of(const void* value) {
  if constexpr (may_miss && !moldau::detail::is_optional<T>) {
    return static_cast<const T*>(value);
  } else {
    return present_value<T>(value);
  }
}
template <typename T, bool may_miss>
using side_type = decltype(side_of<T, may_miss>(nullptr));

template <typename F, typename K, typename L, typename R>
inline constexpr bool takes_sides = std::is_invocable_v<F&, L, R> || std::is_invocable_v<F&, const K&, L, R>;

template <typename K, typename L, typename R, bool left_may_miss, bool right_may_miss, typename F>
decltype(auto) call_join(F& function, const void* key, const void* left, const void* right) {
  if constexpr (std::is_invocable_v<F&, side_type<L, left_may_miss>, side_type<R, right_may_miss>>) {
    return function(side_of<L, left_may_miss>(left), side_of<R, right_may_miss>(right));
  } else {
    return function(key_of<K>(key), side_of<L, left_may_miss>(left), side_of<R, right_may_miss>(right));
  }
}

template <typename K, typename L, typename R, bool left_may_miss, bool right_may_miss, typename F>
struct joined_type {
  using type = std::remove_cvref_t<decltype(call_join<K, L, R, left_may_miss, right_may_miss>(
      std::declval<F&>(), nullptr, nullptr, nullptr))>;
};

template <typename K, typename L, typename R, bool left_may_miss, bool right_may_miss, typename F>
[[nodiscard]] value_joiner join_with(F function) {
  using made_type = typename joined_type<K, L, R, left_may_miss, right_may_miss, F>::type;
  return {.join =
              [function = std::move(function)](const void* key, const void* left, const void* right,
                                               any_value& room) mutable {
                static_cast<value_of<made_type>&>(room).set(
                    call_join<K, L, R, left_may_miss, right_may_miss>(function, key, left, right));
                return room.get();
              },
          .make_room = [] { return std::make_unique<value_of<made_type>>(); }};
}

/// Wraps a function that returns the key `K2` of another table's row, or an `std::optional` of it.
template <typename K, typename V, typename K2, typename C>
[[nodiscard]] auto choose_with(C choose) {
  return [choose = std::move(choose)](const untyped_record& in, any_value& room) mutable {
    using chosen_type = result_of<C, K, V>;
    auto& key = static_cast<value_of<K2>&>(room);
    chosen_type chosen = call<K, V>(choose, in.key, in.value);
    if constexpr (std::is_same_v<chosen_type, K2>) {
      key.set(std::move(chosen));
    } else if (chosen) {
      key.set(*std::move(chosen));
    } else {
      key.assign(nullptr);
    }
    return key.get();
  };
}

}  // namespace detail

template <typename K, typename V>
template <join_kind kind, typename K2, typename W, typename F>
auto stream<K, V>::join_stream(const stream<K2, W>& other, F make, join_windows windows, join_options options) const {
  static_assert(std::is_same_v<K, K2>, "join: both streams must have keys of the same type; select_key changes them");
  constexpr bool left_may_miss = kind == join_kind::outer;
  constexpr bool right_may_miss = kind != join_kind::inner;
  static_assert(
      detail::takes_sides<F, K, detail::side_type<V, left_may_miss>, detail::side_type<W, right_may_miss>>,
      "join: its function must take (left, right) or (key, left, right), and a side that may be missing by pointer");
  using made_type = typename detail::joined_type<K, V, W, left_may_miss, right_may_miss, F>::type;
  return with_results<K, made_type>(
      join_streams(with_serdes(), other.with_serdes(),
                   detail::join_with<K, V, W, left_may_miss, right_may_miss>(std::move(make)), kind, windows, options));
}

template <typename K, typename V>
template <join_kind kind, typename K2, typename W, typename F>
auto stream<K, V>::join_rows(const table<K2, W>& rows, F make, std::string name,
                             std::optional<join_grace> grace) const {
  static_assert(std::is_same_v<K, K2>,
                "join: stream and table must have keys of the same type; select_key changes the stream's");
  constexpr bool may_miss = kind != join_kind::inner;
  static_assert(detail::takes_sides<F, K, const V&, detail::side_type<W, may_miss>>,
                "join: its function must take (value, row) or (key, value, row); for left_join the row by pointer");
  using made_type = typename detail::joined_type<K, V, W, false, may_miss, F>::type;
  return with_results<K, made_type>(join_table(with_serdes(), rows.position(),
                                               detail::join_with<K, V, W, false, may_miss>(std::move(make)), kind,
                                               std::move(name), grace));
}

template <typename K, typename V>
template <join_kind kind, typename K2, typename W, typename C, typename F>
auto stream<K, V>::join_global(const global_table<K2, W>& rows, C choose, F make, std::string name) const {
  static_assert(detail::takes_record<C, K, V>,
                "join: the function that chooses the row's key must take (key, value) or (value) of this stream");
  using chosen_type = detail::result_of<C, K, V>;
  static_assert(std::is_same_v<chosen_type, K2> || std::is_same_v<chosen_type, std::optional<K2>>,
                "join: the function that chooses the row's key must return the global table's key type");
  constexpr bool may_miss = kind != join_kind::inner;
  static_assert(detail::takes_sides<F, K, const V&, detail::side_type<W, may_miss>>,
                "join: its function must take (value, row) or (key, value, row); for left_join the row by pointer");
  using made_type = typename detail::joined_type<K, V, W, false, may_miss, F>::type;
  return with_results<K, made_type>(join_global_table(
      at_, rows.position(), detail::choose_with<K, V, K2>(std::move(choose)),
      [] { return std::make_unique<value_of<K2>>(); }, detail::join_with<K, V, W, false, may_miss>(std::move(make)),
      kind, std::move(name)));
}

template <typename K, typename V>
template <join_kind kind, typename K2, typename W, typename F>
auto table<K, V>::join_rows(const table<K2, W>& other, F make, store_options options) const {
  static_assert(std::is_same_v<K, K2>, "join: both tables must have keys of the same type");
  constexpr bool left_may_miss = kind == join_kind::outer;
  constexpr bool right_may_miss = kind != join_kind::inner;
  static_assert(
      detail::takes_sides<F, K, detail::side_type<V, left_may_miss>, detail::side_type<W, right_may_miss>>,
      "join: its function must take (left, right) or (key, left, right), and a side that may be missing by pointer");
  using made_type = typename detail::joined_type<K, V, W, left_may_miss, right_may_miss, F>::type;
  return table<K, made_type>(join_tables(at_, other.position(),
                                         detail::join_with<K, V, W, left_may_miss, right_may_miss>(std::move(make)),
                                         kind, detail::serde_if_any<made_type>(), options));
}

template <typename K, typename V>
template <join_kind kind, typename K2, typename W, typename C, typename F>
auto table<K, V>::join_foreign(const table<K2, W>& other, C choose, F make, const store_options& options,
                               key_partitioner other_partition_of) const {
  static_assert(detail::takes_record<C, K, V>,
                "join: the function that chooses the foreign key must take (key, value) or (value) of this table");
  using chosen_type = detail::result_of<C, K, V>;
  static_assert(std::is_same_v<chosen_type, K2> || std::is_same_v<chosen_type, std::optional<K2>>,
                "join: the function that chooses the foreign key must return the other table's key type");
  static_assert(!detail::is_windowed<K2>, "join: a foreign key can't name the rows of a table with windows");
  constexpr bool may_miss = kind != join_kind::inner;
  static_assert(detail::takes_sides<F, K, const V&, detail::side_type<W, may_miss>>,
                "join: its function must take (left, right) or (key, left, right); for left_join the right by pointer");
  using made_type = typename detail::joined_type<K, V, W, false, may_miss, F>::type;
  return table<K, made_type>(join_by_foreign_key(at_, other.position(),
                                                 {.choose = detail::choose_with<K, V, K2>(std::move(choose)),
                                                  .how = detail::join_with<K, V, W, false, may_miss>(std::move(make)),
                                                  .kind = kind,
                                                  .value = detail::serde_if_any<made_type>(),
                                                  .right_partition_of = std::move(other_partition_of)},
                                                 options));
}

}  // namespace moldau::streams
