#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string_view>

#include "moldau/streams/processor.hpp"
#include "streams/operators/result_bursts.hpp"

namespace moldau::streams {

struct join_counts;

/// The final results that a paused aggregation has sent, of the windows with one end.
struct sent_results {
  std::int64_t end_ms = std::numeric_limits<std::int64_t>::min();
  std::int64_t count = -1;

  friend auto operator<=>(const sent_results&, const sent_results&) = default;
};

/// How far an operator has come. It is committed with the task's offsets, so that a closed window stays closed after a
/// restart. The task's own time won't do: an operator behind a filter, or on one of several inputs, may be far behind
/// it.
struct operator_time {
  static constexpr std::int64_t none_ms = std::numeric_limits<std::int64_t>::min();

  /// The highest timestamp that the operator has seen; -1 before its first record.
  std::int64_t time_ms = -1;
  /// Of an aggregation: windows that start earlier, and sessions that end earlier, have closed and their final results
  /// have been sent. `time_ms` can't tell that after a change of the grace period. Never above `time_ms`.
  std::int64_t open_from_ms = none_ms;
  /// As `operator_context::time_seen_by`.
  std::int64_t seen_ms = -1;
  sent_results sent = {};
  /// Of a user's processor: the highest timestamp that it has forwarded, and the time up to which its timers have
  /// fired.
  std::int64_t forwarded_ms = -1;
  std::int64_t timers_ms = -1;
  /// Of a table's replaced rows: as in `leading_table::times` and `leading_table::history`.
  std::int64_t complete_from_ms = -1;
  std::int64_t snapshot_until_ms = -1;
  std::int64_t gap_until_ms = -1;
  std::int64_t gap_seen_ms = -1;

  friend bool operator==(const operator_time&, const operator_time&) = default;
};

/// A record that an operator has kept in a store and sends later, as bytes: a final result, say.
struct stored_record {
  std::string_view store;
  record_view bytes;
};

/// Whether the group whose aggregate is being forwarded has no rows, before and after the update.
struct group_emptiness {
  bool was_empty = false;
  bool is_empty = false;
};

/// How a record has missed the result that it would have had in the order of time.
enum class late_kind : std::uint8_t {
  dropped,
  out_of_order,
  later_aggregate,
  later_row,
  late_row,
  late_global_row,
  late_partner,
  split_session
};

/// The part of a node's context that only the library's operators use.
class operator_context : public context {
 public:
  /// The time of the operator with this store. Valid as long as the node.
  [[nodiscard]] virtual operator_time& time_of_operator(std::string_view store) = 0;
  /// The highest timestamp that the operator has seen, which its time may not have reached because of the watermark.
  /// With watermarks or paused results it is committed too. Valid as long as the node.
  [[nodiscard]] virtual std::int64_t& time_seen_by(std::string_view store) = 0;
  /// At least once: an earlier run may have processed the current record, and sent results that it didn't commit.
  [[nodiscard]] virtual bool may_be_replayed() const = 0;
  /// The same for any record that the task has yet to finish. Its inputs may interleave differently this time.
  [[nodiscard]] virtual bool is_replaying() const = 0;
  /// Whether the task reads only one of several partitions.
  [[nodiscard]] virtual bool has_sibling_tasks() const = 0;
  /// From now on a failure makes this the dead letter, and not the input record. Null ends that. Returns the one
  /// before.
  virtual const stored_record* set_stored_record(const stored_record* record) = 0;
  /// An operator's time must not pass this, because earlier records may still come. It may go back.
  [[nodiscard]] virtual std::int64_t watermark_ms() const = 0;
  /// For `init`. `listener` is called between two records when the watermark may have moved. It gets the time that the
  /// node's inputs have reached, which it should take as seen; -1 without watermarks.
  ///
  /// It moves its time only as far as the first results that are due, and returns true if it has stopped short or
  /// paused. It is then called again before the next record, perhaps after a commit.
  virtual void on_watermark(std::function<bool(std::int64_t seen_ms)> listener) = 0;
  /// The node holds records back, and this is their lowest timestamp. Later nodes' times don't pass it.
  virtual void hold_records(std::optional<std::int64_t> earliest_ms) = 0;
  /// For `init` of an operator whose results leave later than their timestamps. While any wait, it keeps the lowest
  /// timestamp that a result may yet have there. The watermarks of later nodes don't pass it. Null without watermarks.
  [[nodiscard]] virtual std::optional<std::int64_t>* hold_for_results(std::string_view store) = 0;
  /// For `init`. While the operator with this store pauses, it holds the time of the nodes behind this one. Valid as
  /// long as the node.
  [[nodiscard]] virtual result_burst& burst_of(std::string_view store) = 0;
  /// Of a join with a table. Valid as long as the node; null if nothing is counted.
  [[nodiscard]] virtual join_counts* counts_of_join() = 0;
  /// Of the regrouped table's aggregate in this store. Valid as long as the node.
  [[nodiscard]] virtual group_emptiness& emptiness_of(std::string_view store) = 0;
  /// For `init`. `release` is called when held records must leave: before the task's last commit in this
  /// instance, or before another input would overtake them.
  virtual void on_stop(std::function<void()> release) = 0;
  /// As `punctuation_timestamp_ms`, for the wall clock.
  [[nodiscard]] virtual std::int64_t timestamp_for_wall_clock(std::int64_t now_ms) = 0;
  /// As `drop`, for a record whose window has closed.
  virtual void drop_late(std::string_view why) = 0;
  /// With watermarks, reports a record that counts, but has come too late for an earlier result.
  virtual void note_late(late_kind kind, std::int64_t lateness_ms) = 0;
  /// A join with a table has found a row, or its deletion, that is this much later than the current record.
  virtual void note_later_row(std::int64_t lead_ms) = 0;
  /// An aggregate, a table or a processor already has a record of the current key that is this much later.
  virtual void note_later_aggregate(std::int64_t lead_ms) = 0;
  /// Whether those calls have an effect.
  [[nodiscard]] virtual bool reports_later_aggregates() const = 0;
  /// With global tables: the wall clock's time at the task's first start. Without watermarks, at its latest start.
  [[nodiscard]] virtual std::int64_t first_start_ms() const = 0;
  /// Calls `work` once, when the current record or punctuation has reached all nodes. Nodes take their turns in the
  /// topology's order, and each may have one call pending. `work` must not throw.
  virtual void call_after_record(std::function<void()> work) = 0;

  /// In a catch block: passes the exception to the error handler, as if it had left `process`. Unless the handler skips
  /// the record, `forward` does nothing from now on.
  virtual void report_exception() = 0;
  /// In a catch block: whether the error handler may skip a record that fails with this exception.
  [[nodiscard]] virtual bool is_exception_skippable() const = 0;
};

[[nodiscard]] inline operator_context& as_operator_context(context& node) {
  return dynamic_cast<operator_context&>(node);
}

/// Runs `work`, which sends a record from a store. A failure goes to the error handler as that record's own, so that
/// the input record which made it due is neither blamed nor lost.
template <typename Work>
void process_stored(operator_context& node, const stored_record& record, const Work& work) {
  const stored_record* const outer = node.set_stored_record(&record);
  try {
    work();
  } catch (...) {
    node.report_exception();
  }
  node.set_stored_record(outer);
}

/// For a processor's `init`.
[[nodiscard]] inline std::int64_t* find_operator_time(context& node, std::string_view store) {
  return &as_operator_context(node).time_of_operator(store).time_ms;
}

}  // namespace moldau::streams
