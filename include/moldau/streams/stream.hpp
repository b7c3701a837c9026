#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/streams/calls.hpp"
#include "moldau/streams/join_windows.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/windowed_keys.hpp"

namespace moldau::streams {

template <typename K, typename V>
class table;
template <typename K, typename V>
class global_table;
template <typename K, typename V>
class grouped_stream;

/// `branch`: takes what no condition before it took, null values too.
struct otherwise_t {
  template <typename V>
  bool operator()(const V&) const {
    return true;
  }
};
/// The last condition of `branch`; it matches every record.
inline constexpr otherwise_t otherwise;

namespace detail {

template <typename T>
[[nodiscard]] std::string topic_name(T&& chosen) {
  static_assert(std::is_constructible_v<std::string, T>, "to_topic_of: its function must return the topic's name");
  if constexpr (std::is_pointer_v<std::remove_cvref_t<T>>) {
    if (chosen == nullptr) return {};
  }
  return std::string(std::forward<T>(chosen));
}

}  // namespace detail

/// A record's details besides its key and value, for `to_topic_of`: views that live until the call returns.
struct record_details {
  /// The record that was read last: behind a repartition topic, that topic's.
  record_origin origin;
  std::int64_t timestamp_ms = -1;
  std::span<const header_view> headers = {};
};

/// Records of keys `K` and values `V` on their way: Kafka's KStream.
///
/// A handle to a place in the topology of a `builder`, cheap to copy; each step returns the next. Functions take
/// `(const K&, const V&)` or `(const V&)`; every task has copies of them, on its own thread. What one throws goes to
/// `application_options::on_processing_error`.
///
/// Nulls: a null key is shown as `K{}`, unless `K` is `std::optional`. A function that takes `V` isn't called with a
/// null value: `map_values` and `peek` hand the null on, and other steps drop the record. To see nulls, take
/// `std::optional<V>`.
///
/// The last argument of most steps is the node's name in `describe()`. Default: Kafka's, with a number.
template <typename K, typename V>
class stream {
 public:
  using key_type = K;
  using value_type = V;

  explicit stream(flow_position at) : at_(std::move(at)) {}

  /// Keeps records for which `keep` returns true.
  template <typename F>
  stream filter(F keep, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "filter: its function must take (key, value) or (value) of this stream");
    return stream(add_step(at_, "KSTREAM-FILTER-", std::move(name),
                           detail::supply([keep = std::move(keep)](const untyped_record& in, context& here) mutable {
                             if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                             if (detail::call<K, V>(keep, in.key, in.value)) here.forward(in);
                           })));
  }

  /// Makes a record, a `std::pair` of key and value, of each.
  template <typename F>
  [[nodiscard]] auto map(F change, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>, "map: its function must take (key, value) or (value) of this stream");
    using pair = detail::result_of<F, K, V>;
    static_assert(detail::is_pair<pair>,
                  "map: its function must return std::pair{key, value}; map_values keeps the key");
    return on<typename pair::first_type, typename pair::second_type>(
        add_step(at_, "KSTREAM-MAP-", std::move(name),
                 detail::supply([change = std::move(change)](untyped_record in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                   const pair made = detail::call<K, V>(change, in.key, in.value);
                   in.key = pointer_to(made.first);
                   in.value = pointer_to(made.second);
                   here.forward(in);
                 })),
        true);
  }

  /// Changes values and leaves the keys, so that no topic is needed behind it.
  template <typename F>
  [[nodiscard]] auto map_values(F change, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "map_values: its function must take (key, value) or (value) of this stream");
    using made_type = detail::result_of<F, K, V>;
    static_assert(!std::is_void_v<made_type>, "map_values: its function must return the new value");
    return on<K, made_type>(
        add_step(at_, "KSTREAM-MAPVALUES-", std::move(name),
                 detail::supply([change = std::move(change)](untyped_record in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.forward(in);
                   const made_type made = detail::call<K, V>(change, in.key, in.value);
                   in.value = pointer_to(made);
                   here.forward(in);
                 })),
        at_.key_changed, at_.key);
  }

  /// Makes any number of records of each: a range of `std::pair`.
  template <typename F>
  [[nodiscard]] auto flat_map(F change, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "flat_map: its function must take (key, value) or (value) of this stream");
    using pair = std::remove_cvref_t<decltype(*std::begin(std::declval<detail::result_of<F, K, V>&>()))>;
    static_assert(detail::is_pair<pair>,
                  "flat_map: its function must return a range of std::pair{key, value}; flat_map_values keeps the key");
    return on<typename pair::first_type, typename pair::second_type>(
        add_step(at_, "KSTREAM-FLATMAP-", std::move(name),
                 detail::supply([change = std::move(change)](untyped_record in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                   for (const auto& made : detail::call<K, V>(change, in.key, in.value)) {
                     in.key = pointer_to(made.first);
                     in.value = pointer_to(made.second);
                     here.forward(in);
                   }
                 })),
        true);
  }

  /// Makes any number of records of each, with its key: a range of values.
  template <typename F>
  [[nodiscard]] auto flat_map_values(F change, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "flat_map_values: its function must take (key, value) or (value) of this stream");
    using made_type = std::remove_cvref_t<decltype(*std::begin(std::declval<detail::result_of<F, K, V>&>()))>;
    return on<K, made_type>(
        add_step(at_, "KSTREAM-FLATMAPVALUES-", std::move(name),
                 detail::supply([change = std::move(change)](untyped_record in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                   for (const made_type& made : detail::call<K, V>(change, in.key, in.value)) {
                     in.value = pointer_to(made);
                     here.forward(in);
                   }
                 })),
        at_.key_changed, at_.key);
  }

  /// Gives each record another key.
  template <typename F>
  [[nodiscard]] auto select_key(F choose, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "select_key: its function must take (key, value) or (value) of this stream");
    return rekeyed("KSTREAM-KEY-SELECT-", std::move(choose), std::move(name));
  }

  /// Looks at each record.
  template <typename F>
  stream peek(F look, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>, "peek: its function must take (key, value) or (value) of this stream");
    return stream(add_step(at_, "KSTREAM-PEEK-", std::move(name),
                           detail::supply([look = std::move(look)](const untyped_record& in, context& here) mutable {
                             if (detail::can_take<F, V>(in.value)) detail::call<K, V>(look, in.key, in.value);
                             here.forward(in);
                           })));
  }

  /// Looks at each record, as the last step.
  template <typename F>
  void for_each(F look, std::string name = {}) const {
    static_assert(detail::takes_record<F, K, V>,
                  "for_each: its function must take (key, value) or (value) of this stream");
    static_cast<void>(
        add_step(at_, "KSTREAM-FOREACH-", std::move(name),
                 detail::supply([look = std::move(look)](const untyped_record& in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                   detail::call<K, V>(look, in.key, in.value);
                 })));
  }

  /// Splits the stream: each record goes to the first condition that holds, or nowhere.
  ///
  ///     auto [large, small] = orders.branch([](const order& o) { return o.amount > 1000; }, ms::otherwise);
  template <typename... F>
  [[nodiscard]] std::array<stream, sizeof...(F)> branch(F... conditions) const {
    return branch_as({}, std::move(conditions)...);
  }
  /// The same with names for the nodes: the splitter's, and one for each branch, which the splitter's precedes.
  template <typename... F>
  [[nodiscard]] std::array<stream, sizeof...(F)> branch_as(std::vector<std::string> names, F... conditions) const;

  /// Both streams in one, without any order between them.
  [[nodiscard]] stream merge(const stream& other, std::string name = {}) const {
    flow_position at = at_;
    at.node = name_step(*at.in, "KSTREAM-MERGE-", std::move(name));
    at.key_changed |= other.at_.key_changed;
    at.in->add_processor(at.node, detail::supply([](const untyped_record& in, context& here) { here.forward(in); }),
                         {at_.node, other.at_.node});
    return stream(std::move(at));
  }

  /// The same records with other serdes than their types' own, for the topics and stores of the next steps: Kafka's
  /// StreamJoined and Joined. With a key serde of another type, the next join or grouping repartitions.
  ///
  ///     orders.select_key(customer_of).serialized_with(json<id>(), json<order>()).join(customers, make_invoice)
  template <serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] stream serialized_with(KeySerde keys, ValueSerde values) const {
    return stream(name_serdes(at_, make_serde<K>(std::move(keys)), make_serde<V>(std::move(values))));
  }

  /// Sends the records through a topic of the application's own, `<application_id>-<name>-repartition`.
  /// `partitions`: as many as this stream's topic has, unless given.
  [[nodiscard]] stream repartition(std::string name = {}, std::optional<std::int32_t> partitions = {}) const {
    if (name.empty()) name = at_.in->next_name("KSTREAM-REPARTITION-");
    return stream(streams::repartition(with_serdes(), name, partitions));
  }
  /// The same with serdes of one's own.
  template <serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] stream repartition(KeySerde keys, ValueSerde values, std::string name = {},
                                   std::optional<std::int32_t> partitions = {}) const {
    if (name.empty()) name = at_.in->next_name("KSTREAM-REPARTITION-");
    return stream(streams::repartition(serialized_with(std::move(keys), std::move(values)).at_, name, partitions));
  }

  /// Writes the records to a topic, which must exist. It uses the serdes that an earlier step has named, or the types'
  /// own.
  void to(std::string topic, std::string name = {}) const {
    const flow_position from = with_serdes();
    sink_spec sink{.topic = std::move(topic), .key = from.key, .value = from.value};
    // All windows of a key go to the partition of the key itself.
    if constexpr (detail::is_windowed<K>) {
      if (const serde_ptr inner = detail::inner_key_serde<K>(from.key)) {
        sink.partition_of = [inner](const untyped_record& record, std::int32_t partitions) {
          std::vector<std::byte> bytes;
          static_cast<void>(inner->write(&detail::key_of<K>(record.key).key, bytes));  // NOLINT(*-unused-return-value)
          return partition_of_key(bytes, partitions);
        };
      }
    }
    from.in->add_sink(name_step(*from.in, "KSTREAM-SINK-", std::move(name)), std::move(sink), {from.node});
  }
  /// The same with serdes of one's own.
  template <typename KeySerde, typename ValueSerde>
  void to(std::string topic, KeySerde keys, ValueSerde values, std::string name = {}) const {
    static_assert(serde_for<KeySerde, K>, "to: the first serde must be one of the key's type");
    static_assert(serde_for<ValueSerde, V>, "to: the second serde must be one of the value's type");
    at_.in->add_sink(
        name_step(*at_.in, "KSTREAM-SINK-", std::move(name)),
        {.topic = std::move(topic), .key = make_serde<K>(std::move(keys)), .value = make_serde<V>(std::move(values))},
        {at_.node});
  }

  /// Writes each record to the topic that `choose` names. It takes `(value)`, `(key, value)` or
  /// `(key, value, record_details)`. An invalid name, a topic that doesn't exist, and a null value that `choose` can't
  /// take all go to `application_options::on_write_error`.
  template <typename F>
  void to_topic_of(F choose, std::string name = {}) const {
    const flow_position from = with_serdes();
    sink_spec sink{.topic = {}, .key = from.key, .value = from.value, .topic_of = topic_chooser(std::move(choose))};
    // All windows of a key go to the partition of the key itself.
    if constexpr (detail::is_windowed<K>) {
      if (const serde_ptr inner = detail::inner_key_serde<K>(from.key)) {
        sink.partition_key_of = [inner](const untyped_record& record, std::vector<std::byte>& out) {
          return inner->write(&detail::key_of<K>(record.key).key, out);
        };
      }
    }
    from.in->add_sink(name_step(*from.in, "KSTREAM-SINK-", std::move(name)), std::move(sink), {from.node});
  }
  /// The same with serdes of one's own.
  template <typename F, typename KeySerde, typename ValueSerde>
  void to_topic_of(F choose, KeySerde keys, ValueSerde values, std::string name = {}) const {
    static_assert(serde_for<KeySerde, K>, "to_topic_of: the first serde must be one of the key's type");
    static_assert(serde_for<ValueSerde, V>, "to_topic_of: the second serde must be one of the value's type");
    at_.in->add_sink(name_step(*at_.in, "KSTREAM-SINK-", std::move(name)),
                     {.topic = {},
                      .key = make_serde<K>(std::move(keys)),
                      .value = make_serde<V>(std::move(values)),
                      .topic_of = topic_chooser(std::move(choose))},
                     {at_.node});
  }

  /// Sends each record through a node of one's own, a `record_processor`, with the named stores. Every task makes one
  /// from copies of `arguments`.
  template <typename Processor, typename... Arguments>
  auto process(std::vector<std::string> stores = {}, Arguments... arguments) const;
  /// The same with a `value_processor`, which leaves the keys, so that no topic is needed behind it.
  template <typename Processor, typename... Arguments>
  auto process_values(std::vector<std::string> stores = {}, Arguments... arguments) const;

  /// Gathers the records of each key, for `count`, `reduce`, `aggregate` and windows.
  [[nodiscard]] grouped_stream<K, V> group_by_key() const;
  /// The same by another key.
  template <typename F>
  [[nodiscard]] auto group_by(F choose, std::string name = {}) const;
  /// Both with serdes of one's own, as `serialized_with` names them: Kafka's Grouped.
  template <serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] grouped_stream<K, V> group_by_key(KeySerde keys, ValueSerde values) const {
    return grouped_stream<K, V>(serialized_with(std::move(keys), std::move(values)).at_);
  }
  template <typename F, typename KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] auto group_by(F choose, KeySerde keys, ValueSerde values, std::string name = {}) const {
    return select_key(std::move(choose), std::move(name)).group_by_key(std::move(keys), std::move(values));
  }

  /// A table whose rows are each key's last value.
  [[nodiscard]] table<K, V> to_table(store_options options = {}) const;

  /// Joins records of both streams that have the same key and close times: `make(left, right)`, or with the key first.
  ///
  ///     orders.join(payments, make_sale, ms::within(10min))
  ///
  /// Each pair gives one result. Both streams are kept in stores for as long as partners may come; their topics need
  /// equally many partitions. Records with a null key or value are dropped.
  ///
  /// In all joins, a side whose key has changed is partitioned by the key serde of the other side.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto join(const stream<K2, W>& other, F make, join_windows windows, join_options options = {}) const {
    return join_stream<join_kind::inner>(other, std::move(make), windows, std::move(options));
  }
  /// The same, and a record of this stream that finds no partner gives a result of its own once its time is over:
  /// `make` takes the right side by pointer (or as an `std::optional`, if that is its type).
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto left_join(const stream<K2, W>& other, F make, join_windows windows,
                               join_options options = {}) const {
    return join_stream<join_kind::left>(other, std::move(make), windows, std::move(options));
  }
  /// The same for both streams; `make` takes both sides by pointer.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto outer_join(const stream<K2, W>& other, F make, join_windows windows,
                                join_options options = {}) const {
    return join_stream<join_kind::outer>(other, std::move(make), windows, std::move(options));
  }

  /// Joins each record with the row that its key has in a table at that moment: `make(value, row)`, or with the key
  /// first. A record without a row is dropped; `left_join` calls `make` with a null pointer for it. A versioned
  /// table is read as of the record's timestamp.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto join(const table<K2, W>& rows, F make, std::string name = {}) const {
    return join_rows<join_kind::inner>(rows, std::move(make), std::move(name));
  }
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto left_join(const table<K2, W>& rows, F make, std::string name = {}) const {
    return join_rows<join_kind::left>(rows, std::move(make), std::move(name));
  }

  /// The same with a versioned table, whose late updates the records wait for: each is joined once the stream's time
  /// is `grace` past its timestamp. The table's history must be at least as long.
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto join(const table<K2, W>& rows, F make, join_grace grace, std::string name = {}) const {
    return join_rows<join_kind::inner>(rows, std::move(make), std::move(name), grace);
  }
  template <typename K2, typename W, typename F>
  [[nodiscard]] auto left_join(const table<K2, W>& rows, F make, join_grace grace, std::string name = {}) const {
    return join_rows<join_kind::left>(rows, std::move(make), std::move(name), grace);
  }

  /// The same with a global table, by any key: `choose` takes the record and returns the row's key, or an empty
  /// `std::optional` for none.
  template <typename K2, typename W, typename C, typename F>
  [[nodiscard]] auto join(const global_table<K2, W>& rows, C choose, F make, std::string name = {}) const {
    return join_global<join_kind::inner>(rows, std::move(choose), std::move(make), std::move(name));
  }
  template <typename K2, typename W, typename C, typename F>
  [[nodiscard]] auto left_join(const global_table<K2, W>& rows, C choose, F make, std::string name = {}) const {
    return join_global<join_kind::left>(rows, std::move(choose), std::move(make), std::move(name));
  }

  /// For steps in other headers.
  [[nodiscard]] const flow_position& position() const& { return at_; }
  [[nodiscard]] flow_position position() const&& { return at_; }
  /// The same with the types' own serdes where none is named. A type without any serde is a mistake.
  [[nodiscard]] flow_position with_serdes() const {
    flow_position out = at_;
    if (!out.key) out.key = detail::serde_if_any<K>();
    if (!out.value) out.value = detail::serde_if_any<V>();
    if (!out.key || !out.value) {
      out.in->add_mistake(
          "the records of " + out.node +
          " need serdes: name them with serialized_with, or specialise moldau::serde for the type of their " +
          (out.key ? "values" : "keys"));
    }
    return out;
  }

 private:
  template <typename K2, typename V2>
  stream<K2, V2> on(flow_position at, bool key_changed, serde_ptr key = {}) const {
    at.key_changed = key_changed;
    at.key = std::move(key);
    at.value = {};
    return with_results<K2, V2>(std::move(at));
  }

  /// Results of this stream's value type keep its named serde, unless the type has a serde of its own.
  template <typename K2, typename V2>
  stream<K2, V2> with_results(flow_position at) const {
    if constexpr (std::is_same_v<V2, V>) {
      if constexpr (!has_serde<V>) at.value = at_.value;
    }
    return stream<K2, V2>(std::move(at));
  }

  template <join_kind kind, typename K2, typename W, typename F>
  auto join_stream(const stream<K2, W>& other, F make, join_windows windows, join_options options) const;
  template <join_kind kind, typename K2, typename W, typename F>
  auto join_rows(const table<K2, W>& rows, F make, std::string name, std::optional<join_grace> grace = {}) const;
  template <join_kind kind, typename K2, typename W, typename C, typename F>
  auto join_global(const global_table<K2, W>& rows, C choose, F make, std::string name) const;

  template <typename F>
  static std::function<std::string(const untyped_record&, const record_origin&)> topic_chooser(F choose) {
    static_assert(std::is_invocable_v<F&, const K&, const V&, const record_details&> || detail::takes_record<F, K, V>,
                  "to_topic_of: its function must take (value), (key, value) or (key, value, ms::record_details)");
    return
        [choose = std::move(choose)](const untyped_record& in, [[maybe_unused]] const record_origin& origin) mutable {
          if constexpr (std::is_invocable_v<F&, const K&, const V&, const record_details&>) {
            const record_details details{.origin = origin, .timestamp_ms = in.timestamp_ms, .headers = in.headers};
            return detail::topic_name(choose(detail::key_of<K>(in.key), detail::present_value<V>(in.value), details));
          } else if constexpr (detail::wants_nulls<F, V>) {
            // The name may be a view of this value.
            std::optional<V> value;
            if (in.value != nullptr) value = value_at<V>(in.value);
            return detail::topic_name(detail::call<K, std::optional<V>>(choose, in.key, pointer_to(value)));
          } else {
            return detail::topic_name(detail::call<K, V>(choose, in.key, in.value));
          }
        };
  }

  template <typename F>
  auto rekeyed(std::string_view prefix, F choose, std::string name) const {
    using made_type = detail::result_of<F, K, V>;
    flow_position next =
        add_step(at_, prefix, std::move(name),
                 detail::supply([choose = std::move(choose)](untyped_record in, context& here) mutable {
                   if (!detail::can_take<F, V>(in.value)) return here.drop(value_is_null::why);
                   const made_type made = detail::call<K, V>(choose, in.key, in.value);
                   in.key = pointer_to(made);
                   here.forward(in);
                 }));
    next.key_changed = true;
    next.key = {};
    return stream<made_type, V>(std::move(next));
  }

  flow_position at_;
};

template <typename K, typename V>
template <typename... F>
std::array<stream<K, V>, sizeof...(F)> stream<K, V>::branch_as(std::vector<std::string> names, F... conditions) const {
  static_assert(((detail::takes_record<F, K, V>) && ...),
                "branch: its conditions must take (key, value) or (value) of this stream");
  static constexpr std::size_t count = sizeof...(F);
  names.resize(count + 1);
  flow_position split = add_step(
      at_, "KSTREAM-BRANCH-", names[0],
      detail::supply([all = std::tuple(std::move(conditions)...)](const untyped_record& in, context& here) mutable {
        const auto holds = [&]<typename C>([[maybe_unused]] C& condition) {
          if constexpr (std::is_same_v<C, otherwise_t>) {
            return true;
          } else {
            return static_cast<bool>(detail::call<K, V>(condition, in.key, in.value));
          }
        };
        std::size_t taken = 0;
        std::apply([&](auto&... each) { static_cast<void>((... || (holds(each) || (++taken, false)))); }, all);
        if (taken < count) here.forward_to(taken, in);
      }));
  const std::array<bool, count> is_rest{std::is_same_v<F, otherwise_t>...};
  std::size_t at = 0;
  const auto next = [&] {
    std::string end = names[at + 1];
    if (end.empty()) end = std::to_string(is_rest[at] ? 0 : at + 1);
    ++at;
    return stream(add_step(split, "", split.node + end,
                           detail::supply([](const untyped_record& in, context& here) { here.forward(in); })));
  };
  return {((void)sizeof(F), next())...};
}

}  // namespace moldau::streams
