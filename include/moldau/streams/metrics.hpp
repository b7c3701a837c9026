#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::streams {

/// The state of an application's instance.
enum class application_state : std::uint8_t {
  starting,  ///< Nothing is processed yet.
  running,
  restoring,  ///< Some tasks read their stores back; the others work.
  stopped,    ///< By `close`.
  failed,     ///< `wait` says why.
};

/// The life of a task on one thread. After a failed write it is `assigned` again, and resumes at its last commit.
enum class task_state : std::uint8_t {
  assigned,    ///< The group gave it to this thread; its stores aren't open yet.
  restoring,   ///< It reads its changelogs.
  running,     ///< It processes records.
  committing,  ///< It writes its results, then its changelogs, then its offsets.
  closed,      ///< It has left this thread.
};

/// The enumerator's name.
[[nodiscard]] MOLDAU_API std::string_view name(application_state of);
[[nodiscard]] MOLDAU_API std::string_view name(task_state of);

/// A partition that a task reads.
struct input_metrics {
  topic_partition partition;
  /// Offsets between the next record to process and the partition's end, as of the last fetch, and the records
  /// that wait in a store for a watermark.
  std::int64_t lag = 0;
};

/// The size of one store, and the progress of its restore.
struct store_metrics {
  std::string name;
  /// Estimates, for a store on disk.
  std::uint64_t rows = 0;
  std::uint64_t size_bytes = 0;
  /// Offsets of the changelog that are still to be read.
  std::int64_t restore_remaining = 0;
};

/// The state, inputs and stores of one task.
struct task_metrics {
  /// Sub-topology and partition: "1_4".
  std::string id;
  std::size_t thread = 0;
  task_state state = task_state::assigned;
  /// Memory taken by changes of stores since the last commit.
  std::uint64_t uncommitted_bytes = 0;
  /// Both are empty while the task is only `assigned`.
  std::vector<input_metrics> inputs = {};
  std::vector<store_metrics> stores = {};
};

/// A copy of the stores of a task that runs on another instance.
struct standby_metrics {
  /// Sub-topology and partition: "1_4".
  std::string id;
  std::size_t thread = 0;
  /// The group moves a replica of the task here once this copy has caught up.
  bool is_warmup = false;
  /// Changelog offsets that are still to be read, over all stores. Nothing while the stores aren't open, or the
  /// brokers don't tell the changelogs' ends.
  std::optional<std::int64_t> lag = {};
  std::vector<store_metrics> stores = {};
};

/// Totals of one instance since its start. A record that is processed again after a failure counts again.
struct record_counts {
  /// Records taken from input and repartition topics.
  std::uint64_t processed = 0;
  /// Results and dead letters that the brokers acknowledged.
  std::uint64_t written = 0;
  /// Records that a step left out: too late for their window, or without a key or value.
  std::uint64_t dropped = 0;
  /// Failed records for which a handler chose `on_error::skip`...
  std::uint64_t skipped = 0;
  /// ...or `on_error::dead_letter`.
  std::uint64_t dead_letters = 0;
  /// Changelog records read back into stores, those of standbys included.
  std::uint64_t restored = 0;
};

/// Totals of one join of a stream with a table, in one instance since its start.
struct join_counts {
  /// Records that looked for a row.
  std::uint64_t lookups = 0;
  /// Records that found none.
  std::uint64_t misses = 0;
};

/// A snapshot of one instance. States are current; each thread updates its numbers once a second, between records.
struct application_metrics {
  std::string application_id;
  application_state state = application_state::starting;
  record_counts records = {};
  /// Over the last second.
  double processed_per_second = 0;
  std::uint64_t commits = 0;
  /// How often a task discarded its uncommitted work and resumed at its last commit.
  std::uint64_t task_restarts = 0;
  /// The active tasks.
  std::vector<task_metrics> tasks = {};
  std::vector<standby_metrics> standbys = {};
  /// How often a standby became the active task with its stores still open.
  std::uint64_t promotions = 0;
  /// Assignments that the threads have received.
  std::uint64_t rebalances = 0;
  /// When the last one came, in ms since 1970; 0 before the first.
  std::int64_t last_rebalance_ms = 0;
  /// Whether the last assignment is final: no task in the group waits for a warm-up or for its former owner.
  bool is_balanced = false;
  /// By the name of the join's step.
  std::map<std::string, join_counts> joins = {};

  /// The sum over all inputs.
  [[nodiscard]] MOLDAU_API std::int64_t lag() const;
  /// Prometheus' text format 0.0.4. Names begin with `moldau_streams_`.
  [[nodiscard]] MOLDAU_API std::string to_prometheus() const;
};

}  // namespace moldau::streams
