#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/client/producer.hpp"
#include "moldau/core/topic_partition.hpp"
#include "moldau/streams/errors.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/task/burst_timer.hpp"
#include "streams/runtime/time/operator_watermarks.hpp"
#include "streams/state/storage.hpp"
#include "streams/topology/task_id.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

struct record_cache_budget;

/// The last millisecond of the year 9999. A later time is one in micro- or nanoseconds.
inline constexpr std::int64_t plausible_time_max_ms = 253'402'300'799'999;

/// Where a task's records go: to a producer, or to a test.
class record_output {
 public:
  virtual ~record_output() = default;
  /// The topic's name is the cluster's. A record without a partition gets one by its key.
  virtual result<void> send(const client::outgoing_record& record) = 0;
  /// The same for a sink's record. If the brokers refuse it later, the application's handler decides.
  virtual result<void> send_result(const client::outgoing_record& record, std::string_view node) {
    static_cast<void>(node);
    return send(record);
  }
  /// The same for an update of a regrouped table. No handler may skip it: its aggregate would go wrong.
  virtual result<void> send_regrouped(const client::outgoing_record& record, std::string_view node) {
    return send_result(record, node);
  }
  /// The same for a topic that was chosen for this record, and may not exist. `partition_key` chooses the partition in
  /// place of the record's key.
  virtual result<void> send_routed(const client::outgoing_record& record, std::string_view node,
                                   std::optional<bytes_view> /*partition_key*/) {
    return send_result(record, node);
  }
  /// As `operator_context::set_stored_record`, for the results that are sent meanwhile.
  virtual void set_stored_record(const stored_record* /*record*/) {}
  /// Of a topic in the cluster; needed only for sinks that choose partitions themselves.
  virtual result<std::int32_t> partitions_of(std::string_view topic) = 0;
};

/// What a task needs from outside. Must outlive it.
class task_surroundings {
 public:
  virtual ~task_surroundings() = default;
  virtual record_output& output() = 0;
  /// A topic of the topology as the cluster calls it: internal ones begin with the application's id.
  [[nodiscard]] virtual std::string topic_in_cluster(std::string_view topic) const = 0;
  /// The rows and the changelog of one of the task's stores.
  virtual store_parts parts_of(task_id task, const store_spec& store) = 0;
  /// A store that all tasks read; null if there is none of that name.
  virtual state_store* global_store(std::string_view name) = 0;
  /// What to do with a record that failed.
  virtual on_error decide(const failed_record& record) = 0;
  /// False if `decide` is known to fail for every record.
  [[nodiscard]] virtual bool may_skip(failed_step /*at*/) const { return true; }
  /// As `operator_context::is_replaying`.
  [[nodiscard]] virtual bool is_replaying() const { return false; }
  /// As `operator_context::has_sibling_tasks`.
  [[nodiscard]] virtual bool has_sibling_tasks() const { return false; }
  /// Where `on_error::dead_letter` sends records.
  [[nodiscard]] virtual std::string dead_letter_topic() const = 0;
  /// The last line of the error for a record that has stopped the task.
  [[nodiscard]] virtual std::string advise_on_failed_record() const { return {}; }
  virtual void count_dropped(std::string_view node, std::string_view why) = 0;
  /// The key's partition in a repartition topic that has a partitioner of its own. None for other topics.
  [[nodiscard]] virtual std::optional<partition_id> kept_partition(std::string_view /*topic*/,
                                                                   bytes_view /*key*/) const {
    return std::nullopt;
  }
  /// As `count_dropped`, for `operator_context::drop_late`.
  virtual void count_dropped_late(std::string_view node, std::string_view why) { count_dropped(node, why); }
  /// For a record that has been processed all the same.
  virtual void count_late(std::string_view /*node*/, late_kind /*kind*/, std::int64_t /*lateness_ms*/) {}
  /// As `operator_context::counts_of_join`.
  [[nodiscard]] virtual join_counts* counts_of_join(const std::string& /*node*/) { return nullptr; }
  [[nodiscard]] virtual std::int64_t wall_clock_ms() const = 0;
  /// A timestamp extractor that returns more than this has failed.
  [[nodiscard]] virtual std::int64_t time_max_ms() const { return std::numeric_limits<std::int64_t>::max(); }
  /// Null: there are no record caches.
  [[nodiscard]] virtual record_cache_budget* record_caches() { return nullptr; }
  /// Null: operators never pause between their results.
  [[nodiscard]] virtual burst_timer* bursts() { return nullptr; }
};

class task_node;

/// One sub-topology at work on one partition number: its processors, stores and clocks. Single-threaded, without any
/// I/O of its own. The caller chooses the next record, and commits.
class task {
  class source_node;

 public:
  /// A topic that the task reads.
  struct input {
    source_node* source = nullptr;
    /// The cluster's name.
    std::string topic;
    /// The highest timestamp so far.
    std::int64_t time_ms = -1;
    /// An earlier run may have processed the records below this offset without committing them.
    moldau::offset replay_end = no_offset;
    /// The caller sets it before `update_watermarks`. It has reached `time_ms` in any case.
    watermark mark = {};
    /// The caller has read records from this time on, and holds them back.
    std::int64_t waiting_from_ms = watermark::unlimited_ms;
    /// As in `timer_clock`. The caller sets it before `update_timer_clocks`.
    std::int64_t timer_clock_ms = -1;
  };

  task(task_id id, const topology_parts& parts, const subtopology& nodes, task_surroundings& around);
  task(const task&) = delete;
  task& operator=(const task&) = delete;
  ~task();

  [[nodiscard]] task_id id() const { return id_; }
  /// By name; null if the task has no such store.
  [[nodiscard]] state_store* find_store(std::string_view name);
  /// Calls the processors' `init`. Their stores must be restored.
  void start();

  /// By the topology's name; null if the task doesn't read it. Valid as long as the task.
  [[nodiscard]] input* find_input(std::string_view topic);
  /// Processes a record to its end: everything that it leads to has been sent when this returns.
  void process(input& from, partition_id partition, const record_view& record);
  void process(std::string_view topic, partition_id partition, const record_view& record) {
    if (input* const from = find_input(topic)) process(*from, partition, record);
  }
  /// A record's time, by which the next one is chosen. -1 if the extractor fails, which `process` reports.
  [[nodiscard]] std::int64_t time_of(const input& from, const record_view& record) const;
  /// For a table that is restored from its own topic: the record's time, or -1 if `process` leaves the record out.
  [[nodiscard]] std::int64_t time_if_readable(const input& from, const record_view& record) const;
  /// A key as the source's serde writes it after reading it, and so as stores hold it. Unchanged if the serde refuses
  /// it. Valid until the next call.
  [[nodiscard]] static bytes_view rewrite_key(const input& from, bytes_view key);
  [[nodiscard]] static const node_spec& source_of(const input& from);
  /// Calls the punctuations that are due, unless results are paused. With watermarks, the wall-clock timers of the
  /// program's processors go by their timer clocks, and wait for a call with `has_timer_clocks`.
  void punctuate(bool has_timer_clocks = true);
  /// As `operator_watermarks::update_timer_clocks`.
  void update_timer_clocks(bool is_sample);
  /// The lowest timer clock that holds back a due timer; `INT64_MAX` if none does.
  [[nodiscard]] std::int64_t clock_of_waiting_timers_ms() const;
  [[nodiscard]] std::int64_t timer_clock_ms(const node_spec& node) const {
    return watermarks_.of(node.name).timer_clock_ms;
  }
  /// Passes the inputs' watermarks on to the nodes. The argument is that of `operator_watermarks::update`.
  void update_watermarks(std::int64_t idle_before_ms = INT64_MAX);
  /// Whether an update has changed anything that `announce_watermark` has yet to finish.
  [[nodiscard]] bool has_new_watermarks() const { return has_new_watermarks_; }
  /// Calls the listeners of `operator_context::on_watermark`. Returns true if it must be called again before the next
  /// record.
  bool announce_watermark();
  /// Of the records that reach the node, those that earlier nodes hold back included.
  [[nodiscard]] watermark watermark_of(const node_spec& node) const;
  /// A node whose other inputs wait for results that only new records of an idle input can release; null if none does.
  [[nodiscard]] const node_spec* find_node_behind_idle_results() const;
  /// A node that holds results which were due before this time of the wall clock, while its input is idle; or null.
  [[nodiscard]] const node_spec* find_node_with_overdue_results(std::int64_t before_ms) const;
  /// A processor with an idle input, whose next timer in the stream's time is before this time; null if there is none.
  [[nodiscard]] const node_spec* find_node_with_overdue_timer(std::int64_t before_ms) const;
  /// No store's clock has passed this.
  [[nodiscard]] std::int64_t store_limit_ms() const {
    return std::min(watermarks_.lowest_store_limit_ms(), due_from_ms());
  }
  /// Whether an operator has paused, also before a restart. `announce_watermark` must precede the next record then.
  [[nodiscard]] bool has_due_results() const { return due_from_ms() != INT64_MAX; }
  /// As `result_bursts::due_from_ms`.
  [[nodiscard]] std::int64_t due_from_ms() const { return bursts_.due_from_ms(); }
  /// Calls the listeners of `operator_context::on_stop`.
  void release_held_records();
  /// As `operator_context::hold_records`, for any node.
  [[nodiscard]] bool holds_records() const { return holding_nodes_ > 0; }
  /// Whether records that were held have left. The nodes behind them wait for `update_watermarks`.
  [[nodiscard]] bool has_released_records() const { return has_released_records_; }
  [[nodiscard]] bool has_cached_results() const;
  /// Lets the stores that joins read expire the windows that no operator awaits by these committed times.
  void release_joined_windows(const task_times& committed);
  /// The highest timestamp that each topic has got since the last call, or -1. By the topology's names.
  [[nodiscard]] std::map<std::string, std::int64_t> take_written_times_ms();
  /// Empties the record caches, and lets the stores write what they kept back from their changelogs.
  void before_commit();

  /// The highest timestamp of a partition: saved with its committed offset.
  [[nodiscard]] std::int64_t partition_time_ms(std::string_view topic) const;
  void set_partition_time(std::string_view topic, std::int64_t time_ms);
  /// Of the operators that have started.
  [[nodiscard]] const task_times& times() const { return times_; }
  /// Before `start`, once for each partition's commit. The highest time of each operator counts.
  void add_committed_times(const task_times& committed) { committed_times_.merge(committed); }
  [[nodiscard]] std::int64_t stream_time_ms() const { return stream_time_ms_; }
  void request_commit() { commit_requested_ = true; }
  /// A processor asked for a commit since the last call.
  [[nodiscard]] bool take_commit_request() { return std::exchange(commit_requested_, false); }
  /// Why the task has to stop without a commit, if it has to.
  [[nodiscard]] const std::optional<error>& failure() const { return failure_; }
  void fail(error why);

 private:
  friend class task_node;
  class processor_node;
  class ordered_node;
  class sink_node;
  struct timer;
  struct watermark_listener {
    const node_watermark* node;
    std::function<bool(std::int64_t)> call;
  };
  struct stop_listener {
    const node_spec* node;
    std::function<void()> call;
  };

  /// Asks what to do with the current record, and does it. `code` is that of a serde's error.
  void refuse(failed_step at, std::string_view node, std::string_view why, errc code = errc::invalid_record);
  /// The same for the exception that is being handled.
  void refuse_exception(failed_step at, std::string_view node, std::string_view context = {});
  /// Whether the handler may skip a record that fails with this code.
  [[nodiscard]] bool may_skip(failed_step at, errc code) const;
  /// The same for the exception that is being handled.
  [[nodiscard]] bool may_skip_exception(failed_step at) const;
  [[nodiscard]] result<std::int64_t> extract_time(const input& from, const record_view& record) const;
  [[nodiscard]] std::function<void(std::int64_t by_ms)> reporter_of(const std::string& store, late_kind kind);
  void watch_joined_tables();
  /// Whether the input is an internal topic whose records the program's steps have made.
  [[nodiscard]] bool has_passed_steps(std::string_view topic) const;
  void keep_replaced_rows(const std::string& name, std::unique_ptr<state_store>& store);
  void release_records_of(const stop_listener& listener);
  /// Before a record of this input.
  void release_overtaken_records(const input& from);
  void fire(timer& due, std::int64_t now_ms);
  void run_deferred();
  void end_step();
  /// Adds the times that a restart needs to resume paused results, or removes them.
  void note_due_results();
  [[nodiscard]] operator_time& time_named(std::string_view name);

  task_id id_;
  const topology_parts& parts_;
  task_surroundings& around_;
  /// Null in a C++ program.
  interpreter_hooks* interpreter_;
  burst_timer* burst_timer_;
  result_bursts bursts_;
  operator_watermarks watermarks_;
  bool has_new_watermarks_ = false;
  std::map<std::string, std::unique_ptr<state_store>, std::less<>> stores_;
  std::map<std::string, std::unique_ptr<state_store>> global_views_;
  std::string late_topic_;
  std::map<std::string, std::int64_t> written_times_ms_;
  std::vector<watermark_listener> watermark_listeners_;
  std::vector<stop_listener> stop_listeners_;
  std::size_t holding_nodes_ = 0;
  /// As `nodes_overtaken_by`, for the sources that have needed it.
  std::map<const source_node*, std::set<const node_spec*>> overtaken_nodes_;
  bool has_released_records_ = false;
  /// By the store's name, as `operator_context::hold_for_results`.
  std::map<std::string, std::optional<std::int64_t>> result_holds_;
  /// Without watermarks: as `operator_context::time_seen_by`.
  std::map<std::string, std::int64_t, std::less<>> seen_times_ms_;
  std::map<std::string, group_emptiness> emptiness_;
  std::vector<std::unique_ptr<task_node>> nodes_;
  /// A topic that matches a pattern is added at its first use.
  std::map<std::string, input, std::less<>> inputs_;
  std::vector<source_node*> pattern_sources_;
  std::vector<std::shared_ptr<timer>> timers_;
  /// The calls of `operator_context::call_after_record`, by the node's position.
  std::map<std::size_t, std::function<void()>> deferred_;
  std::int64_t stream_time_ms_ = -1;
  /// As `operator_context::first_start_ms`.
  std::int64_t first_start_ms_ = -1;
  task_times times_;
  /// They may include operators of an earlier topology.
  task_times committed_times_;
  bool commit_requested_ = false;
  std::optional<error> failure_;
  /// The record that is being processed.
  std::string_view topic_;
  partition_id partition_{-1};
  const record_view* record_ = nullptr;
  /// As `operator_context::set_stored_record`.
  const stored_record* stored_ = nullptr;
  bool may_be_replayed_ = false;
  bool has_sent_late_ = false;
};

}  // namespace moldau::streams
