#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "moldau/streams/windows.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/order_probe.hpp"
#include "streams/operators/typed_rows.hpp"
#include "streams/operators/window_closer.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// What a windowed table's node is asked for while the topology is being built.
struct windowed_state {
  std::string store;
  bool sends_old_values = false;
  /// As in `window_origin`.
  bool has_final_sessions = false;
  /// Of a cogroup's node: the position of its stream.
  std::optional<std::size_t> input = {};
  /// Of a cogroup: how much longer than necessary the store keeps windows.
  std::int64_t extra_retention_ms = 0;
  /// As in `windowed_aggregation`.
  bool has_time_per_input = false;
  /// As in `table_state`.
  serde_ptr probed_values = {};
};

/// Decides which windows have closed, by the highest timestamp that the operator has seen. A window stays open or
/// closed over a restart, also if the grace period changes; the new one applies from the next record on.
///
/// Each stream of a cogroup has its own, as in Kafka Streams. But a stream must not lag so far behind the others that
/// they have expired its windows from the shared store, or it would start those aggregates again.
class window_clock {
 public:
  /// A window closes once `end < time - wait_ms`. `size_ms` is 0 for sessions.
  void init(context& node, const windowed_state& state, std::int64_t size_ms, std::int64_t wait_ms);
  /// Windows that end before this time have closed.
  [[nodiscard]] std::int64_t open_end_ms() const;
  [[nodiscard]] std::int64_t time_ms() const { return own_->time_ms; }
  /// Moves the time up to the latest record's, as far as the watermark allows, and returns `open_end_ms()`.
  std::int64_t advance(std::int64_t timestamp_ms);
  /// For `operator_context::on_watermark`. The time stops where it closes the windows that end at `first_end_ms`.
  bool follow_watermark(std::int64_t seen_ms, std::optional<std::int64_t> first_end_ms);

 private:
  void move_to(std::int64_t now_ms);

  const operator_context* node_ = nullptr;
  std::int64_t* seen_ms_ = nullptr;
  operator_time* own_ = nullptr;
  /// The same as `own_` outside of cogroups, and with a time for each input.
  operator_time* shared_ = nullptr;
  std::int64_t size_ms_ = 0;
  /// How far `open_from_ms` follows behind the time.
  std::int64_t own_lag_ms_ = 0;
  std::int64_t shared_lag_ms_ = 0;
};

/// For `init`: lets the clock follow the watermark. The arguments must live as long as the node.
void close_at_watermarks(context& node, window_clock& clock, std::optional<window_closer>& closer);

/// The parts of a node that aggregates in windows: it reads a window's aggregate, changes it and sends it on.
class window_aggregator : public processor {
 public:
  window_aggregator(const windowed_aggregation& what, const windowed_state& state);

  void init() override;
  void process(const untyped_record& in) final;

 protected:
  virtual void add_record(const untyped_record& in) = 0;
  /// For `init`: starts the clock for windows of this size, which are closed once `end < time - wait_ms`.
  void watch_closing(std::int64_t size_ms, std::int64_t wait_ms);
  /// Moves this node's time up to the record's, emits the results that are due, and returns the lowest end of an open
  /// window. Refuses a record whose windows, which end up to `reach_ms` after it, would end after the highest
  /// timestamp.
  std::int64_t advance_time(const untyped_record& in, std::int64_t reach_ms);
  /// Puts the record's value into the aggregate, which `aggregate_` holds, and stores and forwards it. `stored_ms`: the
  /// aggregate's timestamp so far. A new window has no old row, even if it begins with another window's aggregate.
  void update(const untyped_record& in, bytes_view key, std::int64_t start_ms, std::int64_t end_ms,
              std::int64_t stored_ms, bool is_new_window);
  /// The same with the aggregate that the store holds for the window, if any.
  void update_stored(const untyped_record& in, bytes_view key, std::int64_t start_ms, std::int64_t end_ms);
  /// Call it for every window that the store may not have yet.
  void note_new_window(bytes_view key, std::int64_t start_ms, std::int64_t end_ms);
  /// Forwards an update, unless results wait until their windows close.
  void forward_window(untyped_record out, std::int64_t start_ms, std::int64_t end_ms);

  windowed_aggregation what_;
  windowed_state state_;
  window_store* rows_ = nullptr;
  value_writer key_;
  value_writer value_;
  std::unique_ptr<any_value> aggregate_;
  std::unique_ptr<any_value> old_;
  std::unique_ptr<any_value> result_key_;

 private:
  window_clock clock_;
  std::optional<window_closer> closer_;
  stored_value stored_;
  window_order_check order_;
};

/// The store and the processors of one kind of windows.
struct window_plan {
  /// For `store_spec::windows`. Its hash is committed, so the words must stay.
  std::string description;
  /// As in `window_origin`.
  std::int64_t size_ms = 0;
  std::int64_t wait_ms = 0;
  /// The store's default, and the least that Kafka Streams accepts.
  std::int64_t retention_ms = 0;
  /// How much longer than that the store must keep rows, for windows that include their end.
  std::int64_t edge_ms = 0;
  /// The least retention with `emits_on_close`.
  std::int64_t open_retention_ms = 0;
  /// As in `window_origin`.
  bool depends_on_records = false;
  std::function<store_spec(std::string name, std::int64_t retention_ms)> make_store;
  std::function<std::unique_ptr<processor>(const windowed_aggregation& what, const windowed_state& state)>
      make_processor;
};

/// Invalid windows add a mistake to the topology.
[[nodiscard]] window_plan plan_windows(topology& in, const time_windows& windows, const store_options& options);
[[nodiscard]] window_plan plan_windows(topology& in, const sliding_windows& windows, const store_options& options);
[[nodiscard]] window_plan plan_windows(topology& in, const session_windows& windows, const store_options& options);
[[nodiscard]] window_plan plan_windows(topology& in, const unlimited_windows& windows, const store_options& options);

}  // namespace moldau::streams
