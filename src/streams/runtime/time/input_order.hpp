#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "streams/runtime/task/task_queue.hpp"
#include "streams/runtime/thread/thread_services.hpp"
#include "streams/runtime/time/watermarks.hpp"
#include "streams/state/waiting_records.hpp"

namespace moldau::streams {

/// A partition whose records may have to wait.
struct ordered_input {
  task_queue* queue = nullptr;
  /// As `node_order::awaited_sources`.
  std::vector<std::pair<const ordered_input*, bool>> awaited = {};
  /// As `reads_snapshot_of_stream`.
  bool holds_joins_during_snapshot = false;
  /// The highest time of the snapshot, once all its records have been read.
  std::optional<std::int64_t> snapshot_end_ms = {};
  /// Null if the records wait in their partition.
  waiting_records* sorted = nullptr;
  waiting_records::place committed_place = {};
  /// Rows of `sorted` that have been processed: since the last commit, and before it.
  std::vector<waiting_records::place> processed = {};
  std::vector<waiting_records::place> erasable = {};
};

/// With watermarks, holds a task's records until no earlier one can come, as `plan_time_order` has planned it.
///
/// The offset of a sorted record is committed once the record is in its store. At least once, that row must outlast
/// the changes that the record causes in other stores. So it is erased only after their commit, which records how far
/// the rows have been processed.
class input_order {
 public:
  /// The arguments must outlive all calls.
  input_order(const thread_services& with, task& of, watermarks& marks) : with_(with), task_(of), watermarks_(marks) {}

  /// Takes its own entries out of the times of the partition's commit.
  void add_input(task_queue& queue, operator_times& committed);
  /// The stores must be restored.
  void start();

  /// Between two records: sets `input_progress::has_snapshot_ended`.
  void note_ended_snapshots();

  /// Whether the queue's next record must stay where it is.
  [[nodiscard]] bool must_wait(task_queue& queue);
  /// Copies the queue's next record into its store, unless it is to be processed at once.
  [[nodiscard]] bool set_aside(task_queue& queue);
  /// The queue whose store has the earliest record that is due; null if there is none.
  [[nodiscard]] task_queue* find_due();
  [[nodiscard]] waiting_records::taken_record take_due(task_queue& queue);

  /// Adds the entries for the partition's commit.
  void add_times(const task_queue& queue, operator_times& to_commit) const;
  void mark_committed();

 private:
  /// The input has no earlier record to come, neither from the brokers nor from its store.
  [[nodiscard]] std::int64_t next_time_ms(const ordered_input& input) const;
  [[nodiscard]] bool have_others_reached(const ordered_input& input, std::int64_t time_ms) const;

  const thread_services& with_;
  task& task_;
  watermarks& watermarks_;
  std::deque<ordered_input> inputs_;
};

}  // namespace moldau::streams
