#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>

#include "moldau/streams/calls.hpp"
#include "moldau/streams/join_windows.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/stream.hpp"

namespace moldau::streams {

template <typename K, typename V>
class grouped_table;
struct suppression;

/// Chooses the partition of a serialized key. Called on several threads at once.
using key_partitioner = std::function<partition_id(bytes_view key, std::int32_t partitions)>;

/// The last value of each key, and its changes: Kafka's KTable. A null value deletes the row; functions never see one.
template <typename K, typename V>
class table {
 public:
  using key_type = K;
  using value_type = V;

  explicit table(table_position at) : at_(std::move(at)) {}

  /// Keeps rows for which `keep` returns true.
  template <typename F>
  table filter(F keep, store_options options = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "filter: its function must take (key, value) or (value) of this table");
    return table(change_rows(
        at_, "KTABLE-FILTER",
        [keep = std::move(keep)](const void* key, const void* value, any_value&) mutable {
          return detail::call<K, V>(keep, key, value) ? value : nullptr;
        },
        [] { return std::make_unique<value_of<V>>(); }, at_.at.value ? at_.at.value : default_serde<V>(), options));
  }

  /// Changes the rows' values.
  template <typename F>
  [[nodiscard]] auto map_values(F change, store_options options = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "map_values: its function must take (key, value) or (value) of this table");
    using made_type = detail::result_of<F, K, V>;
    return table<K, made_type>(change_rows(
        at_, "KTABLE-MAPVALUES",
        [change = std::move(change)](const void* key, const void* value, any_value& room) mutable {
          static_cast<value_of<made_type>&>(room).set(detail::call<K, V>(change, key, value));
          return room.get();
        },
        [] { return std::make_unique<value_of<made_type>>(); }, default_serde<made_type>(), options));
  }

  /// Every change of a row as a record.
  [[nodiscard]] stream<K, V> to_stream(std::string name = {}) const {
    return stream<K, V>(table_to_stream(at_, std::move(name)));
  }

  /// Groups the rows by what `choose` returns: a `std::pair` of new key and value.
  template <typename F>
  [[nodiscard]] auto group_by(F choose, std::string name = {}) const;
  /// The same with serdes of one's own for the new key and value: Kafka's Grouped.
  template <typename F, typename KeySerde, typename ValueSerde>
  [[nodiscard]] auto group_by(F choose, KeySerde keys, ValueSerde values, std::string name = {}) const;

  /// Joins rows of the same key; the result changes with both tables. `make(left, right)`, or with the key first. The
  /// tables' topics need equally many partitions.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto join(const table<K2, W>& other, F make, store_options options = {}) const {
    return join_rows<join_kind::inner>(other, std::move(make), std::move(options));
  }
  /// The same, also for rows that the other table lacks: `make` takes the right side by pointer (or as an
  /// `std::optional`, if that is its type).
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto left_join(const table<K2, W>& other, F make, store_options options = {}) const {
    return join_rows<join_kind::left>(other, std::move(make), std::move(options));
  }
  /// The same for rows of both tables; `make` takes both sides by pointer.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto outer_join(const table<K2, W>& other, F make, store_options options = {}) const {
    return join_rows<join_kind::outer>(other, std::move(make), std::move(options));
  }

  /// A foreign-key join: `choose` takes a row of this table and returns the key of a row of `other`, or an empty
  /// `std::optional` for none. The result has this table's keys, and changes with both tables. Their topics may have
  /// different numbers of partitions.
  ///
  ///     orders.join(customers, [](const order& o) { return o.customer; }, make_invoice, {.step = "invoices"})
  ///
  /// `options.step` also names the join's two topics and its store of subscriptions. `other_partition_of` is the
  /// partitioner that `other`'s topic is written with. Default: that of Java's producer and of moldau's.
  template <typename K2, typename W, typename C, typename F>
    requires(!std::is_convertible_v<F, store_options>)
  [[nodiscard]] auto join(const table<K2, W>& other, C choose, F make, store_options options = {},
                          key_partitioner other_partition_of = {}) const {
    return join_foreign<join_kind::inner>(other, std::move(choose), std::move(make), options,
                                          std::move(other_partition_of));
  }
  /// The same, also for rows that name no row of `other`: `make` takes the right side by pointer.
  template <typename K2, typename W, typename C, typename F>
    requires(!std::is_convertible_v<F, store_options>)
  [[nodiscard]] auto left_join(const table<K2, W>& other, C choose, F make, store_options options = {},
                               key_partitioner other_partition_of = {}) const {
    return join_foreign<join_kind::left>(other, std::move(choose), std::move(make), options,
                                         std::move(other_partition_of));
  }

  /// Keeps changes back, so that fewer come out: the last one of each window once it has closed, or of each key after a
  /// time.
  ///
  ///     .windowed(ms::tumbling(1min)).count().suppress(ms::until_window_closes())
  [[nodiscard]] table suppress(suppression until, std::string name = {}) const;

  /// For steps in other headers.
  [[nodiscard]] const table_position& position() const& { return at_; }
  [[nodiscard]] table_position position() const&& { return at_; }

 private:
  template <join_kind kind, typename K2, typename W, typename F>
  auto join_rows(const table<K2, W>& other, F make, store_options options) const;
  template <join_kind kind, typename K2, typename W, typename C, typename F>
  auto join_foreign(const table<K2, W>& other, C choose, F make, const store_options& options,
                    key_partitioner other_partition_of) const;

  template <typename T>
  static serde_ptr default_serde() {
    if constexpr (has_serde<T>) {
      return make_serde<T>();
    } else {
      return nullptr;
    }
  }

  table_position at_;
};

/// A table that every instance holds in full, for joins by any key: Kafka's GlobalKTable.
template <typename K, typename V>
class global_table {
 public:
  using key_type = K;
  using value_type = V;

  explicit global_table(table_position at) : at_(std::move(at)) {}
  [[nodiscard]] const table_position& position() const& { return at_; }
  [[nodiscard]] table_position position() const&& { return at_; }

 private:
  table_position at_;
};

template <typename K, typename V>
table<K, V> stream<K, V>::to_table(store_options options) const {
  return table<K, V>(stream_to_table(with_serdes(), options));
}

}  // namespace moldau::streams
