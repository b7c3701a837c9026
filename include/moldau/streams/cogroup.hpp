#pragma once

#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/streams/grouped.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/table.hpp"
#include "moldau/streams/windows.hpp"

namespace moldau::streams {

/// One of a cogroup's streams, and the function that adds its records to the shared aggregate.
struct cogroup_input {
  flow_position at;
  std::function<void(any_value& aggregate, const untyped_record& in)> add;
};

/// The steps behind the classes below. There is at least one input; each one's `add` replaces that of the aggregation.
[[nodiscard]] MOLDAU_API table_position cogroup_streams(const std::vector<cogroup_input>& inputs,
                                                        const aggregation& how, const store_options& options);
/// The step behind a windowed cogroup.
[[nodiscard]] MOLDAU_API table_position cogroup_windows(const std::vector<cogroup_input>& inputs,
                                                        const windowed_aggregation& what, const any_windows& windows,
                                                        const store_options& options);

namespace detail {

template <typename A, typename S>
[[nodiscard]] aggregation shared_aggregate(const std::vector<cogroup_input>& inputs, A first, S aggregates) {
  return {.key = inputs.front().at.key,
          .value = make_serde<A>(std::move(aggregates)),
          .begin = begin_with(std::move(first)),
          .add = {}};
}

}  // namespace detail

/// Several streams in shared windows of time: Kafka's TimeWindowedCogroupedKStream.
template <typename K, typename A, typename Windows>
class windowed_cogroup {
 public:
  windowed_cogroup(std::vector<cogroup_input> inputs, Windows windows)
      : inputs_(std::move(inputs)), windows_(windows) {}

  /// A window closes for each stream by that stream's own time, which gives the results of Kafka Streams. A stream that
  /// lags by more than the store's retention then starts an expired aggregate again, as it does there.
  [[nodiscard]] windowed_cogroup with_time_per_input() const {
    windowed_cogroup out = *this;
    out.has_time_per_input_ = true;
    return out;
  }

  /// A table of each key's aggregate in each window, which begins as `first`.
  [[nodiscard]] table<windowed<K>, A> aggregate(A first, store_options options = {}) const {
    return aggregate(std::move(first), detail::own_aggregate_serde<A>(), std::move(options));
  }
  /// The same with a serde for the aggregates.
  template <serde_for<A> Serde>
  [[nodiscard]] table<windowed<K>, A> aggregate(A first, Serde aggregates, store_options options = {}) const {
    windowed_aggregation what = detail::in_time_windows<K>(
        detail::shared_aggregate(inputs_, std::move(first), std::move(aggregates)), windows_);
    what.has_time_per_input = has_time_per_input_;
    return table<windowed<K>, A>(cogroup_windows(inputs_, what, windows_, options));
  }

 private:
  std::vector<cogroup_input> inputs_;
  Windows windows_;
  bool has_time_per_input_ = false;
};

/// Several streams in shared sessions: Kafka's SessionWindowedCogroupedKStream.
template <typename K, typename A>
class session_cogroup {
 public:
  session_cogroup(std::vector<cogroup_input> inputs, session_windows windows)
      : inputs_(std::move(inputs)), windows_(windows) {}

  /// As `windowed_cogroup::with_time_per_input`.
  [[nodiscard]] session_cogroup with_time_per_input() const {
    session_cogroup out = *this;
    out.has_time_per_input_ = true;
    return out;
  }

  /// A table of each session's aggregate, which begins as `first`. `merge(aggregate, other)` adds one session to
  /// another, earlier sessions first.
  template <typename Merge>
  [[nodiscard]] table<session<K>, A> aggregate(A first, Merge merge, store_options options = {}) const {
    return aggregate(std::move(first), std::move(merge), detail::own_aggregate_serde<A>(), std::move(options));
  }
  /// The same with a serde for the aggregates.
  template <typename Merge, serde_for<A> Serde>
  [[nodiscard]] table<session<K>, A> aggregate(A first, Merge merge, Serde aggregates,
                                               store_options options = {}) const {
    static_assert(std::is_invocable_v<Merge&, A&, const A&>,
                  "aggregate: for sessions, a function must take (aggregate&, other aggregate) and merge them");
    windowed_aggregation what = detail::in_sessions<K, A>(
        detail::shared_aggregate(inputs_, std::move(first), std::move(aggregates)), std::move(merge));
    what.has_time_per_input = has_time_per_input_;
    return table<session<K>, A>(cogroup_windows(inputs_, what, windows_, options));
  }

 private:
  std::vector<cogroup_input> inputs_;
  session_windows windows_;
  bool has_time_per_input_ = false;
};

/// Streams with keys `K` that add to one aggregate of type `A` for each key: Kafka's CogroupedKStream.
///
///     orders.group_by_key().cogroup<customer>(add_order)
///         .cogroup(refunds.group_by_key(), add_refund)
///         .aggregate(customer{}, {.name = "customers"})
///
/// The streams' topics need equally many partitions. Streams whose keys have changed go through repartition topics: the
/// first is `<store>-repartition`, later ones are `<store>-<position>-repartition`, counted from 0.
template <typename K, typename A>
class cogrouped_stream {
 public:
  /// Adds a stream. `add` is as for `grouped_stream::aggregate`.
  template <typename K2, typename V, typename F>
  [[nodiscard]] cogrouped_stream cogroup(const grouped_stream<K2, V>& other, F add) const {
    static_assert(std::is_same_v<K, K2>, "cogroup: all streams must have keys of the same type");
    static_assert(detail::adds_to<F, K, V, A>,
                  "cogroup: its function must take (aggregate&, value) or (aggregate&, key, value) of its stream");
    cogrouped_stream out = *this;
    if (!inputs_.empty() && inputs_.front().at.in != other.position().in) {
      inputs_.front().at.in->add_mistake("the streams of a cogroup must come from the same builder");
      return out;
    }
    out.inputs_.push_back({.at = other.position(), .add = detail::add_with<K, V, A>(std::move(add))});
    return out;
  }

  /// A table of each key's aggregate, which begins as `first`.
  [[nodiscard]] table<K, A> aggregate(A first, store_options options = {}) const {
    return aggregate(std::move(first), detail::own_aggregate_serde<A>(), std::move(options));
  }
  /// The same with a serde for the aggregates.
  template <serde_for<A> Serde>
  [[nodiscard]] table<K, A> aggregate(A first, Serde aggregates, store_options options = {}) const {
    return table<K, A>(
        cogroup_streams(inputs_, detail::shared_aggregate(inputs_, std::move(first), std::move(aggregates)), options));
  }

  /// An aggregate for each key and window. A window closes for all streams at once, unless `retention_ms` is longer
  /// than it needs to be: a stream that lags behind the others by up to that much more still adds to it. For the
  /// rule of Kafka Streams, see `windowed_cogroup::with_time_per_input`.
  [[nodiscard]] windowed_cogroup<K, A, time_windows> windowed(time_windows windows) const { return {inputs_, windows}; }
  [[nodiscard]] windowed_cogroup<K, A, sliding_windows> windowed(sliding_windows windows) const {
    return {inputs_, windows};
  }
  [[nodiscard]] windowed_cogroup<K, A, unlimited_windows> windowed(unlimited_windows windows) const {
    return {inputs_, windows};
  }
  [[nodiscard]] session_cogroup<K, A> windowed(session_windows windows) const { return {inputs_, windows}; }

 private:
  template <typename, typename>
  friend class grouped_stream;
  cogrouped_stream() = default;

  std::vector<cogroup_input> inputs_;
};

template <typename K, typename V>
template <typename A, typename F>
cogrouped_stream<K, A> grouped_stream<K, V>::cogroup(F add) const {
  return cogrouped_stream<K, A>().cogroup(*this, std::move(add));
}

}  // namespace moldau::streams
