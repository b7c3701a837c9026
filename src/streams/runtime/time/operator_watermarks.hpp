#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "streams/runtime/time/timer_clock.hpp"
#include "streams/runtime/time/watermark.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// The watermark of one node of a task.
struct node_watermark {
  const node_spec* spec = nullptr;
  /// Its parents, and those of `node_spec::time_peers`.
  std::vector<const node_watermark*> inputs = {};
  /// The table of a join with a grace period. It limits the join's time, but doesn't move it.
  const node_watermark* table = nullptr;
  /// The nodes that have this one as an input or as their table.
  std::vector<node_watermark*> followers = {};
  /// All its records come from one of the users' partitions along one path. Each record is its own watermark then.
  bool is_linear = false;

  /// Before and behind the node, as of the last update. The task sets `in` of a source.
  watermark in = {};
  watermark out = {};
  /// Without the holds.
  std::int64_t input_limit_ms = watermark::unlimited_ms;
  /// The lowest timestamps that earlier nodes hold back. They change between two updates.
  std::vector<const std::optional<std::int64_t>*> holds = {};
  /// Of a join with a grace period: the lowest timestamp in its buffer, for which the table must keep its versions.
  const std::optional<std::int64_t>* buffered_from_ms = nullptr;

  /// Of a user's processor: the highest timestamp that it has forwarded, whether it has been active since the last
  /// update, and the wall clock's time at which it last was.
  std::int64_t forwarded_ms = -1;
  bool has_forwarded = true;
  std::int64_t active_at_ms = 0;
  /// It has no timer, and has only forwarded records with the timestamp of their input record.
  bool keeps_times = true;
  /// Of its timers in the stream's time.
  std::int64_t next_timer_ms = watermark::unlimited_ms;

  /// The lowest timestamp that the node itself holds back, if it is one that does.
  const std::optional<std::int64_t>* own_hold = nullptr;
  /// The timer clock behind the node. The task sets that of a source.
  std::int64_t timer_clock_ms = watermark::unlimited_ms;
  /// Only of a node that delays its input records. The results of open windows don't exist yet, so no timer awaits
  /// them.
  std::optional<timer_clock> delay = {};
  /// Its records leave even if no more input comes.
  bool is_batch = false;

  [[nodiscard]] std::int64_t held_ms() const {
    std::int64_t lowest_ms = watermark::unlimited_ms;
    for (const std::optional<std::int64_t>* hold : holds) lowest_ms = std::min(lowest_ms, hold->value_or(lowest_ms));
    return lowest_ms;
  }
  /// As `operator_context::watermark_ms`.
  [[nodiscard]] std::int64_t limit_ms() const { return std::min(input_limit_ms, held_ms()); }
  /// Makes all later nodes wait for `hold`, which must outlive them.
  void hold_followers(const std::optional<std::int64_t>& hold, bool includes_linear = true);
};

/// Gives each node of a task the least of its inputs' watermarks, and each store the least of its nodes'.
///
/// Without watermarks, the sources set no limit, and only the holds have an effect.
class operator_watermarks {
 public:
  /// `parts` must outlive this object.
  operator_watermarks(const topology_parts& parts, const subtopology& nodes);
  operator_watermarks(const operator_watermarks&) = delete;
  operator_watermarks& operator=(const operator_watermarks&) = delete;

  [[nodiscard]] node_watermark& of(std::string_view node) { return nodes_.at(node); }
  [[nodiscard]] const node_watermark& of(std::string_view node) const { return nodes_.at(node); }
  /// For `store_parts::watermark_ms`. Null if nothing ever limits the store.
  [[nodiscard]] const std::int64_t* limit_of_store(std::string_view store) const;
  [[nodiscard]] std::int64_t lowest_store_limit_ms() const;

  /// Passes the sources' watermarks on, and returns whether any has changed. A user's processor is idle if it has
  /// forwarded nothing after `idle_before_ms`. Both times are the wall clock's.
  bool update(std::int64_t now_ms, std::int64_t idle_before_ms);
  /// Passes the sources' timer clocks on. `is_sample` is for a call that directly follows `update`.
  void update_timer_clocks(std::int64_t now_ms, bool is_sample);
  /// For the node's timers, which also see the records of the other users of its stores.
  [[nodiscard]] std::int64_t timer_clock_ms(std::string_view node) const;
  /// After a hold has gone down.
  void update_stores();

 private:
  struct store_limit {
    std::vector<const node_watermark*> nodes;
    std::int64_t limit_ms = watermark::unlimited_ms;
  };

  node_watermark& add(const node_spec& spec);
  [[nodiscard]] watermark behind_processor(node_watermark& node, std::int64_t now_ms,
                                           std::int64_t idle_before_ms) const;

  const topology_parts& parts_;
  std::map<std::string_view, node_watermark> nodes_;
  /// Each node follows its inputs.
  std::vector<node_watermark*> order_;
  std::map<std::string_view, store_limit> stores_;
};

}  // namespace moldau::streams
