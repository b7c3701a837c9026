#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "streams/runtime/live/task_queue.hpp"
#include "streams/runtime/live/watermarks.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/state/waiting_records.hpp"

namespace moldau::streams {

class leading_table;
struct ordered_input;

/// One partition's wait for the watermark of another.
struct input_wait {
  ordered_input* from = nullptr;
  ordered_input* awaited = nullptr;
  /// Whether `node_order::awaited_sources` has it, and as a table's. Otherwise only a load limits the watermark.
  bool follows_time = false;
  bool is_table = false;
  /// Both inputs keep the written order of equal times, and neither is the other's table.
  bool shares_equal_times = false;
  /// The record also waits for the rows within `new_row_tolerance_ms` of its time.
  bool looks_ahead = false;
  /// With `load_first`: the table has fetched all changes that were written before the records below this offset.
  std::optional<offset> loaded_until = {};
  /// Becomes `loaded_until` when the table's current load ends.
  offset loading_until = no_offset;
};

/// The progress of `table_loader` with one partition of a table.
struct table_load {
  /// The topics before it that the group has yet to commit, and the ends of the first when they were first requested.
  std::vector<std::string> stages;
  std::map<topic_partition, offset> stage_ends = {};
  /// The end of this partition once all stages were committed.
  std::optional<offset> end = {};
  std::optional<rt::time_point> next_warning = {};
};

/// A partition whose records may have to wait.
struct ordered_input {
  /// The partition was truncated, so its offsets now belong to newer records.
  void forget_loads();

  task_queue* queue = nullptr;
  std::deque<input_wait> waits = {};
  /// Of a table with `load_first`: the other inputs' waits for it, and its load if one is under way.
  std::vector<input_wait*> load_waits = {};
  std::optional<table_load> load = {};
  /// As `reads_snapshot_of_stream`.
  bool holds_joins_during_snapshot = false;
  /// The highest time of the snapshot, once all its records have been read.
  std::optional<std::int64_t> snapshot_end_ms = {};
  /// Whether the input leads to a joined table, also through internal topics, and this task's stores of such tables.
  bool feeds_table = false;
  std::vector<std::string> table_stores = {};
  /// Of such a topic of others: the offset behind the last record that was processed.
  std::optional<offset> next_offset = {};
  /// Null if the records wait in their partition.
  waiting_records* sorted = nullptr;
  /// As in `node_order`.
  bool keeps_written_order = false;
  bool sorts_by_writer_time = false;
  timer_clock sorted_clock = {};
  waiting_records::place committed_place = {};
  /// Rows of `sorted` that have been processed: since the last commit, and before it.
  std::vector<waiting_records::place> processed = {};
  std::vector<waiting_records::place> erasable = {};
};

/// Holds a task's records by one rule: **a record goes once the watermarks of the inputs that it waits for have reached
/// its time.** `plan_time_order` plans those waits, and each input also waits for the task's tables with `load_first`.
///
/// `watermark_of` is the only place where a load has an effect. The watermark of a table is held at minus infinity
/// until the table has its snapshot. After that it is the table's progress in time, or unbounded without watermarks.
///
/// The offset of a sorted record is committed once the record is in its store. At least once, that row must outlast
/// the changes that the record causes in other stores. So it is erased only after their commit, which records how far
/// the rows have been processed.
class input_order {
 public:
  /// The arguments must outlive all calls. `marks` is null without watermarks.
  input_order(const thread_services& with, task& of, watermarks* marks) : with_(with), task_(of), watermarks_(marks) {}

  /// `taken` is that of the partition's commit.
  void add_input(task_queue& queue, waiting_records::place taken);
  /// The stores must be restored.
  void start();

  /// With watermarks, between two records: sets `input_progress::has_snapshot_ended`, and tells the tables.
  void note_ended_snapshots();

  /// With watermarks, between two records: as `task::update_timer_clocks`, from the task's partitions on.
  void update_timer_clocks(bool is_sample);

  /// With watermarks: records are missing in the queue's input before one with this time, as after compaction.
  void note_gap(const task_queue& queue, std::int64_t time_ms);

  /// Whether the queue's next record must stay where it is.
  [[nodiscard]] bool must_wait(task_queue& queue);
  /// With watermarks: copies the queue's next record into its store, unless it is to be processed at once.
  [[nodiscard]] bool set_aside(task_queue& queue);
  /// The queue whose store has the earliest record that is due; null if there is none.
  [[nodiscard]] task_queue* find_due();
  [[nodiscard]] waiting_records::taken_record take_due(task_queue& queue);

  /// For `input_facts::taken`.
  [[nodiscard]] waiting_records::place last_taken(const task_queue& queue) const;
  void mark_committed();

 private:
  void add_wait(ordered_input& input, ordered_input& other) const;
  /// The task must have started.
  [[nodiscard]] std::vector<leading_table*> find_tables() const;
  void end_table_snapshots();
  void check_for_gap(ordered_input& input);
  /// Whether the table is idle, and a row that was written with a record of this time may still be on its way.
  [[nodiscard]] bool may_get_new_row(const input_wait& wait, std::int64_t time_ms) const;
  /// The input has no earlier record to come, neither from the brokers nor from its store.
  [[nodiscard]] std::int64_t next_time_ms(const ordered_input& input) const;
  /// Records up to this time may go. `record` is the offset of the one that waits; `no_offset` if it is in a store.
  [[nodiscard]] std::int64_t watermark_of(const input_wait& wait, offset record) const;
  /// `written_ms` is the Kafka timestamp of the record's origin, as far as it is known.
  [[nodiscard]] bool may_go(const ordered_input& input, std::int64_t time_ms, offset record,
                            std::int64_t written_ms = INT64_MIN) const;

  const thread_services& with_;
  task& task_;
  watermarks* watermarks_;
  std::deque<ordered_input> inputs_;
  bool has_loaded_tables_ = false;
};

}  // namespace moldau::streams
