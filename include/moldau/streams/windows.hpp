#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/streams/calls.hpp"
#include "moldau/streams/grouped.hpp"
#include "moldau/streams/join_windows.hpp"
#include "moldau/streams/steps.hpp"
#include "moldau/streams/table.hpp"
#include "moldau/streams/windowed_keys.hpp"

namespace moldau::streams {

/// Windows of one size, all beginning at multiples of `advance_ms` from 1970 on. Made by `tumbling` and `hopping`.
struct time_windows {
  std::int64_t size_ms = 0;
  std::int64_t advance_ms = 0;
  /// How long after its end, in the stream's time, a window takes late records. No default.
  std::int64_t grace_ms = unstated_grace;

  [[nodiscard]] constexpr time_windows grace(std::chrono::milliseconds time) const {
    return {.size_ms = size_ms, .advance_ms = advance_ms, .grace_ms = time.count()};
  }
};

/// Windows around the records themselves: all records of a key that lie within `difference_ms` of each other share one.
/// Made by `sliding`.
struct sliding_windows {
  std::int64_t difference_ms = 0;
  std::int64_t grace_ms = unstated_grace;

  [[nodiscard]] constexpr sliding_windows grace(std::chrono::milliseconds time) const {
    return {.difference_ms = difference_ms, .grace_ms = time.count()};
  }
};

/// Windows that grow with each record of their key and end when none comes for `gap_ms`. Made by `sessions`.
struct session_windows {
  std::int64_t gap_ms = 0;
  std::int64_t grace_ms = unstated_grace;

  [[nodiscard]] constexpr session_windows grace(std::chrono::milliseconds time) const {
    return {.gap_ms = gap_ms, .grace_ms = time.count()};
  }
};

/// One window for each key that never ends: its `end_ms` is the highest time. Made by `unlimited`.
struct unlimited_windows {
  explicit constexpr unlimited_windows(std::int64_t start) : start_ms(start) {}

  /// For the serde of the results' keys.
  static constexpr std::int64_t size_ms = std::numeric_limits<std::int64_t>::max();
  /// In ms since 1970. Earlier records are dropped.
  std::int64_t start_ms;
};

/// Any kind of windows.
using any_windows = std::variant<time_windows, sliding_windows, session_windows, unlimited_windows>;

/// One window after the other: `ms::tumbling(1min).grace(30s)`.
[[nodiscard]] constexpr time_windows tumbling(std::chrono::milliseconds size) {
  return {.size_ms = size.count(), .advance_ms = size.count()};
}
/// A new window every `advance`, so that they overlap: a record counts in `size / advance` of them.
[[nodiscard]] constexpr time_windows hopping(std::chrono::milliseconds size, std::chrono::milliseconds advance) {
  return {.size_ms = size.count(), .advance_ms = advance.count()};
}
/// Windows of the records whose timestamps differ by at most `difference`.
[[nodiscard]] constexpr sliding_windows sliding(std::chrono::milliseconds difference) {
  return {.difference_ms = difference.count()};
}
/// Windows that end when a key has had no record for `gap`.
[[nodiscard]] constexpr session_windows sessions(std::chrono::milliseconds gap) {
  return {.gap_ms = gap.count()};
}
/// One window from `start`, counted from 1970, without an end.
[[nodiscard]] constexpr unlimited_windows unlimited(std::chrono::milliseconds start = {}) {
  return unlimited_windows(start.count());
}

/// An aggregation in windows, by functions whose types only they know.
struct windowed_aggregation {
  aggregation how;
  /// Of the results' keys, whose type is `windowed<K>` or `session<K>`.
  serde_ptr result_key;
  std::function<std::unique_ptr<any_value>()> make_key_room;
  /// Puts a record's key and a window into such a room.
  std::function<void(any_value& room, const void* key, std::int64_t start_ms, std::int64_t end_ms)> set_key;
  /// Of sessions: adds the aggregate of one to that of another.
  std::function<void(any_value& into, const void* other)> merge = {};
  /// Only a window's last result is forwarded, when the window closes.
  bool emits_on_close = false;
  /// Of a cogroup: a window closes for each stream by that stream's time alone.
  bool has_time_per_input = false;
};

/// The step behind a windowed aggregation.
[[nodiscard]] MOLDAU_API table_position aggregate_windows(const flow_position& from, std::string_view kind,
                                                          const windowed_aggregation& what, const any_windows& windows,
                                                          const store_options& options);

namespace detail {

template <typename Key, typename K>
[[nodiscard]] windowed_aggregation in_windows(aggregation how, serde_ptr result_key) {
  return {
      .how = std::move(how),
      .result_key = std::move(result_key),
      .make_key_room = [] { return std::make_unique<value_of<Key>>(); },
      .set_key =
          [](any_value& room, const void* key, std::int64_t start_ms, std::int64_t end_ms) {
            static_cast<value_of<Key>&>(room).set({.key = value_at<K>(key), .start_ms = start_ms, .end_ms = end_ms});
          }};
}

template <typename K, typename Windows>
[[nodiscard]] windowed_aggregation in_time_windows(aggregation how, const Windows& windows) {
  std::int64_t size_ms = 0;
  if constexpr (std::is_same_v<Windows, sliding_windows>) {
    size_ms = windows.difference_ms;
  } else {
    size_ms = windows.size_ms;
  }
  serde_ptr keys;
  if constexpr (has_serde<windowed<K>>) {
    serde<windowed<K>> own;
    own.size_ms = size_ms;
    keys = make_serde<windowed<K>>(std::move(own));
  } else {
    keys = std::make_shared<named_window_serde<windowed<K>>>(how.key, serde<windowed<bytes_view>>{.size_ms = size_ms});
  }
  return in_windows<windowed<K>, K>(std::move(how), std::move(keys));
}

template <typename K, typename A, typename Merge>
[[nodiscard]] windowed_aggregation in_sessions(aggregation how, Merge merge) {
  serde_ptr keys = serde_if_any<session<K>>();
  if (!keys) keys = std::make_shared<named_window_serde<session<K>>>(how.key, serde<session<bytes_view>>());
  windowed_aggregation what = in_windows<session<K>, K>(std::move(how), std::move(keys));
  what.merge = [merge = std::move(merge)](any_value& into, const void* other) mutable {
    if (into.get() == nullptr) return into.assign(other);
    update_aggregate(merge, static_cast<value_of<A>&>(into).value(), value_at<A>(other));
  };
  return what;
}

}  // namespace detail

/// The records of each key in windows of time: Kafka's TimeWindowedKStream. Late records, those whose window has ended
/// more than the grace period ago, are dropped. A null value is counted, and other functions see it (in sliding windows
/// it is dropped).
template <typename K, typename V, typename Windows>
class windowed_stream {
 public:
  using key_type = windowed<K>;

  windowed_stream(flow_position at, Windows windows) : at_(std::move(at)), windows_(windows) {}

  /// The aggregate that follows sends one result for each window, when a record's time has passed the window's end and
  /// its grace period. Kafka's `EmitStrategy.onWindowClose()`.
  [[nodiscard]] windowed_stream emit_on_close() const {
    static_assert(!std::is_same_v<Windows, unlimited_windows>, "emit_on_close: an unlimited window never closes");
    windowed_stream out = *this;
    out.emits_on_close_ = true;
    return out;
  }

  /// How many records each key has in each window.
  [[nodiscard]] table<key_type, std::int64_t> count(store_options options = {}) const {
    return aggregated<std::int64_t>("KSTREAM-AGGREGATE", detail::counting(at_.key), options);
  }

  /// Makes one value of all of a window: `join(so far, next)`.
  template <typename F>
  [[nodiscard]] table<key_type, V> reduce(F join, store_options options = {}) const {
    static_assert(std::is_invocable_r_v<V, F&, const V&, const V&>,
                  "reduce: its function must take two values of this stream and return one");
    return aggregated<V>("KSTREAM-REDUCE",
                         {.key = at_.key, .value = at_.value, .add = detail::reduce_with<V>(std::move(join))}, options);
  }

  /// Adds each value to its window's aggregate, which begins as `first`: `add(aggregate, value)` or
  /// `add(aggregate, key, value)` changes it in place, or returns the new one.
  template <typename A, typename F>
  [[nodiscard]] table<key_type, A> aggregate(A first, F add, store_options options = {}) const {
    return aggregate(std::move(first), std::move(add), detail::own_aggregate_serde<A>(), std::move(options));
  }
  /// The same with a serde for the aggregates.
  template <typename A, typename F, serde_for<A> Serde>
  [[nodiscard]] table<key_type, A> aggregate(A first, F add, Serde aggregates, store_options options = {}) const {
    static_assert(detail::adds_to<F, K, V, A>,
                  "aggregate: its function must take (aggregate&, value) or (aggregate&, key, value) of this stream");
    return aggregated<A>("KSTREAM-AGGREGATE",
                         {.key = at_.key,
                          .value = make_serde<A>(std::move(aggregates)),
                          .begin = detail::begin_with(std::move(first)),
                          .add = detail::add_with<K, V, A>(std::move(add))},
                         options);
  }

 private:
  template <typename A>
  table<key_type, A> aggregated(std::string_view kind, aggregation how, const store_options& options) const {
    windowed_aggregation what = detail::in_time_windows<K>(std::move(how), windows_);
    what.emits_on_close = emits_on_close_;
    return table<key_type, A>(aggregate_windows(at_, kind, what, windows_, options));
  }

  flow_position at_;
  Windows windows_;
  bool emits_on_close_ = false;
};

/// The records of each key in sessions: Kafka's SessionWindowedKStream. A record that joins two sessions deletes both
/// and makes a new one.
template <typename K, typename V>
class session_stream {
 public:
  using key_type = session<K>;

  session_stream(flow_position at, session_windows windows) : at_(std::move(at)), windows_(windows) {}

  /// The aggregate that follows sends one result for each session, and no deletions, when a record's time has passed
  /// the session's end, its gap and its grace period. Kafka's `EmitStrategy.onWindowClose()`.
  [[nodiscard]] session_stream emit_on_close() const {
    session_stream out = *this;
    out.emits_on_close_ = true;
    return out;
  }

  /// How many records each session has.
  [[nodiscard]] table<key_type, std::int64_t> count(store_options options = {}) const {
    return aggregated<std::int64_t>(
        "KSTREAM-AGGREGATE", detail::counting(at_.key),
        [](std::int64_t& into, const std::int64_t& other) { into += other; }, options);
  }

  /// Makes one value of all of a session: `join(so far, next)`.
  template <typename F>
  [[nodiscard]] table<key_type, V> reduce(F join, store_options options = {}) const {
    static_assert(std::is_invocable_r_v<V, F&, const V&, const V&>,
                  "reduce: its function must take two values of this stream and return one");
    const auto merge = [join](V& into, const V& other) mutable { into = join(std::as_const(into), other); };
    return aggregated<V>("KSTREAM-REDUCE",
                         {.key = at_.key, .value = at_.value, .add = detail::reduce_with<V>(std::move(join))}, merge,
                         options);
  }

  /// Adds each value to its session's aggregate, which begins as `first`, as `grouped_stream::aggregate` does.
  /// `merge(aggregate, other)` adds one session to another, earlier sessions first.
  template <typename A, typename Add, typename Merge>
  [[nodiscard]] table<key_type, A> aggregate(A first, Add add, Merge merge, store_options options = {}) const {
    return aggregate(std::move(first), std::move(add), std::move(merge), detail::own_aggregate_serde<A>(),
                     std::move(options));
  }
  /// The same with a serde for the aggregates.
  template <typename A, typename Add, typename Merge, serde_for<A> Serde>
  [[nodiscard]] table<key_type, A> aggregate(A first, Add add, Merge merge, Serde aggregates,
                                             store_options options = {}) const {
    static_assert(detail::adds_to<Add, K, V, A>,
                  "aggregate: its function must take (aggregate&, value) or (aggregate&, key, value) of this stream");
    static_assert(std::is_invocable_v<Merge&, A&, const A&>,
                  "aggregate: for sessions, a second function must take (aggregate&, other aggregate) and merge them");
    return aggregated<A>("KSTREAM-AGGREGATE",
                         {.key = at_.key,
                          .value = make_serde<A>(std::move(aggregates)),
                          .begin = detail::begin_with(std::move(first)),
                          .add = detail::add_with<K, V, A>(std::move(add))},
                         std::move(merge), options);
  }

 private:
  template <typename A, typename Merge>
  table<key_type, A> aggregated(std::string_view kind, aggregation how, Merge merge,
                                const store_options& options) const {
    windowed_aggregation what = detail::in_sessions<K, A>(std::move(how), std::move(merge));
    what.emits_on_close = emits_on_close_;
    return table<key_type, A>(aggregate_windows(at_, kind, what, windows_, options));
  }

  flow_position at_;
  session_windows windows_;
  bool emits_on_close_ = false;
};

template <typename K, typename V>
windowed_stream<K, V, time_windows> grouped_stream<K, V>::windowed(time_windows windows) const {
  return {at_, windows};
}

template <typename K, typename V>
windowed_stream<K, V, sliding_windows> grouped_stream<K, V>::windowed(sliding_windows windows) const {
  return {at_, windows};
}

template <typename K, typename V>
windowed_stream<K, V, unlimited_windows> grouped_stream<K, V>::windowed(unlimited_windows windows) const {
  return {at_, windows};
}

template <typename K, typename V>
session_stream<K, V> grouped_stream<K, V>::windowed(session_windows windows) const {
  return {at_, windows};
}

}  // namespace moldau::streams
