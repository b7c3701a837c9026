#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/live/input_order.hpp"
#include "streams/runtime/live/sender.hpp"
#include "streams/runtime/live/task_queue.hpp"
#include "streams/runtime/live/watermarks.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/state/changelog_buffer.hpp"

namespace moldau::streams {

/// A store of a task and the partition that it is restored from.
struct logged_store {
  topic_partition changelog;
  /// The changelog is a topic that the task reads anyway, so it ends at the committed offset.
  bool is_input = false;
  bool is_in_memory = false;
  /// Of windows and sessions: the brokers delete the changelog's records by their timestamps.
  bool expires = false;
  /// How far the store goes, as it is saved with the rows.
  store_checkpoint checkpoint = {};
  /// The position that the disk has.
  std::int64_t saved_position = 0;
  /// Where the restore began, and where it ends. A standby keeps moving the end.
  std::int64_t restore_from = 0;
  std::int64_t restore_end = 0;
  /// Of the store's aggregation in windows, as committed.
  std::int64_t open_from_ms = operator_time::none_ms;
  /// Restoring moves the store's clock up to here at most.
  std::int64_t restore_time_max_ms = -1;
  /// The changes since the last commit: those of the store's rows, or `buffer`. Null if `is_input`.
  change_source* changes = nullptr;
  changelog_buffer buffer = {};
  /// Changes were sent for the commit in progress.
  bool has_sent = false;

  [[nodiscard]] bool is_restored() const { return checkpoint.position >= restore_end; }
};

/// The brokers' answer about a partition. Both numbers include the records of open transactions.
struct partition_end {
  offset end = no_offset;
  std::int64_t lag = 0;
};

/// A task with its stores on disk and its queues, on a stream thread. Destroying it discards everything that it did
/// since its stores were last saved; the committed part of that is restored from the changelogs.
class live_task final : task_surroundings {
 public:
  /// `committed_time_ms` is the stream's time at the last commit, or -1. Errors: as `storage_keeper::open`;
  /// `errc::invalid_argument` if a supplier throws.
  [[nodiscard]] static result<std::unique_ptr<live_task>> open(task_id id, thread_services& with, sender& output,
                                                               std::int64_t committed_time_ms);

  [[nodiscard]] task& core() { return *core_; }
  [[nodiscard]] task_id id() const { return core_->id(); }
  /// Why the task can't go on; it must not be committed then.
  [[nodiscard]] const std::optional<error>& failure() const { return core_->failure(); }
  /// Whether that reason is damaged state, which the changelogs can replace.
  [[nodiscard]] bool is_damaged() const { return storage_failure_ && storage_failure_->code == damaged_state; }

  void add_input(const topic_partition& partition, const client::committed_offset& start, offset end);
  /// An earlier run of the task may have processed records beyond the committed offsets.
  void expect_replay() { has_earlier_run_ = true; }
  /// After `add_input`, if a tool has changed the commits. With `is_rewound`, it has set their times back.
  void note_reset(bool is_rewound);
  [[nodiscard]] std::map<topic_partition, task_queue>& queues() { return queues_; }

  /// By the store's name.
  [[nodiscard]] std::map<std::string, logged_store>& logged_stores() { return logs_; }
  [[nodiscard]] bool is_restored() const;
  /// Applies the records below the store's `restore_end`.
  void restore(const std::string& store, const client::record_batch& batch);
  /// Takes the times by which restoring expires rows, and the type of the keys, from a commit of this topic.
  void follow_commit(std::string_view topic, const task_commit& committed);
  /// For a standby that has caught up: its files are merged like those of a running task from now on.
  void end_bulk_restore();
  /// Writes the stores to disk with their checkpoints: in the middle of a restore, or at a commit.
  void save_stores();
  /// All stores are complete: records may come.
  void start();

  /// Processes the next record, if one may be. Results that are due come first, a few at each call.
  bool process_next();
  /// Between two records: fires the timers and sends the watermarks that are due, and lets the wall clock close
  /// windows.
  void tick(rt::time_point now);
  /// With watermarks: whether the brokers must be asked for the partition's end.
  [[nodiscard]] bool needs_end(const task_queue& queue) const {
    return watermarks_->needs_end(*queue.progress, queue.buffered() == 0);
  }
  /// With watermarks. `ends` were requested from the brokers at this time of the wall clock, and have no value without
  /// an answer.
  void note_ends(const std::map<topic_partition, std::optional<partition_end>>& ends, std::int64_t wall_ms);
  /// As `task::release_held_records`.
  void release_held_records();
  /// Whether it has processed all that its partitions hold.
  [[nodiscard]] bool is_caught_up() const;
  /// As `task::before_commit`. Also fails the task if its operators' times don't fit in a commit.
  void before_commit();
  /// Whether there is something to commit.
  [[nodiscard]] bool has_news() const;
  [[nodiscard]] std::size_t uncommitted_bytes() const;
  /// How far its stores are, in all.
  [[nodiscard]] std::int64_t offset_sum() const;
  /// The part of that which outlives this object.
  [[nodiscard]] std::int64_t saved_offset_sum() const;
  [[nodiscard]] task_metrics metrics();
  /// For a query that begins at this time. Warns once if the store keeps only its open windows, and has lost earlier
  /// ones.
  void warn_of_expired_windows(const std::string& store, std::int64_t from_ms);

  /// Sends the changes of the stores to their changelogs, until the sender is blocked. Returns whether all were sent.
  bool send_changes();
  /// The offsets to commit; with `even_unchanged`, those of all partitions.
  void add_positions(std::map<topic_partition, client::committed_offset>& to, bool even_unchanged = false) const;
  /// The changelogs are written and the offsets are committed. Saves the stores, unless that may wait.
  void mark_committed();
  /// The same, and always saves the stores.
  void checkpoint();
  /// Saves the stores if they are behind the last commit. The task must have no news. Returns false if the save is
  /// large and needs more calls, between which the task may process and commit.
  [[nodiscard]] bool save_committed();
  /// Before a running task is destroyed: the open transaction may hold results of the work that is discarded.
  void abort_transaction();

 private:
  live_task(thread_services& with, sender& output, std::int64_t committed_time_ms)
      : with_(with), output_(output), committed_time_ms_(committed_time_ms), defers_saving_(with.is_exactly_once()) {}

  record_output& output() override { return output_; }
  [[nodiscard]] std::string topic_in_cluster(std::string_view topic) const override {
    return with_.plan.topic_in_cluster(topic);
  }
  store_parts parts_of(task_id task, const store_spec& store) override;
  state_store* global_store(std::string_view name) override {
    return with_.globals == nullptr ? nullptr : with_.globals->find(name);
  }
  on_error decide(const failed_record& record) override;
  [[nodiscard]] bool may_skip(failed_step at) const override;
  [[nodiscard]] bool is_replaying() const override;
  [[nodiscard]] bool has_sibling_tasks() const override {
    return id().partition > 0 || with_.plan.task_counts[static_cast<std::size_t>(id().subtopology)] > 1;
  }
  [[nodiscard]] std::string dead_letter_topic() const override { return with_.options.dead_letter_topic; }
  [[nodiscard]] std::string advise_on_failed_record() const override;
  void count_dropped(std::string_view node, std::string_view why) override;
  [[nodiscard]] std::optional<partition_id> kept_partition(std::string_view topic, bytes_view key) const override;
  void count_dropped_late(std::string_view node, std::string_view why) override;
  void count_late(std::string_view node, late_kind kind, std::int64_t lateness_ms) override;
  [[nodiscard]] join_counts* counts_of_join(const std::string& node) override { return &with_.counts.joins[node]; }
  [[nodiscard]] std::int64_t wall_clock_ms() const override { return with_.home.wall_ms(); }
  [[nodiscard]] std::int64_t time_max_ms() const override;
  [[nodiscard]] record_cache_budget* record_caches() override {
    return with_.record_caches.max_bytes > 0 ? &with_.record_caches : nullptr;
  }

  [[nodiscard]] burst_timer* bursts() override { return &with_.bursts; }

  void process(task_queue& from, const record_view& record);
  [[nodiscard]] task_queue* choose_queue();
  /// Returns false if no record of `order_` is due.
  bool process_sorted_record();
  void finish_record();
  /// Returns false if the queue's next record must not be processed.
  [[nodiscard]] bool check_key(task_queue& of);
  void take_watermark(task_queue& from);
  void follow_watermarks();
  void close_next_windows();
  void send_watermarks();
  void commit_all_partitions();
  void note_waiting_records();
  [[nodiscard]] bool has_records() const;
  /// With watermarks: whether the task has processed all its input, but for records that wait.
  [[nodiscard]] bool has_no_due_record() const;
  [[nodiscard]] bool has_due_results() const { return core_->has_new_watermarks() || core_->has_due_results(); }
  [[nodiscard]] encoded_commit encode_commit(const task_queue& queue) const;
  [[nodiscard]] std::map<std::string, store_checkpoint> checkpoints_on_disk() const;
  void fail_storage(const error& why);
  void check_processor_keys();
  void check_storage(const result<void>& outcome);

  thread_services& with_;
  sender& output_;
  std::int64_t committed_time_ms_;
  /// Transactions are too frequent to save the stores after each. The changelogs hold the difference.
  bool defers_saving_;
  bool has_unsaved_commits_ = false;
  bool is_bulk_restore_ = true;
  std::optional<error> storage_failure_;
  std::unique_ptr<task_storage> storage_;
  no_change_log no_log_;
  std::map<std::string, rows_in_memory> in_memory_;
  /// Of all stores, by name.
  std::map<std::string, row_map*> rows_;
  std::map<std::string, logged_store> logs_;
  std::map<topic_partition, task_queue> queues_;
  program_facts facts_;
  std::optional<watermarks> watermarks_;
  std::optional<input_order> order_;
  /// The task takes no more records, and fails with this once it has been committed.
  std::optional<error> refusal_;
  /// Counted only with watermarks.
  std::uint64_t processed_ = 0;
  /// `processed_` at the last `check_processor_keys`.
  std::uint64_t checked_records_ = 0;
  rt::time_point next_key_check_{};
  bool has_earlier_run_ = false;
  bool was_reset_ = false;
  /// The nodes that have warned of a dropped record.
  std::set<std::string, std::less<>> dropping_nodes_;
  /// The step that has dropped the current record as late. It may count once for each of its windows.
  std::string_view late_node_;
  newest_record newest_;
  /// Last, for its nodes use the rest.
  std::optional<task> core_;
};

}  // namespace moldau::streams
