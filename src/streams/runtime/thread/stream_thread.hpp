#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/group/assignor.hpp"
#include "streams/runtime/live/sender.hpp"
#include "streams/runtime/live/task_set.hpp"
#include "streams/runtime/restore/restorer.hpp"
#include "streams/runtime/restore/standby_set.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/runtime/thread/pattern_watcher.hpp"
#include "streams/runtime/thread/session_guard.hpp"
#include "streams/runtime/thread/task_opener.hpp"
#include "streams/runtime/thread/traffic_watcher.hpp"

namespace moldau::streams {

/// One member of the application's group, with the tasks that it was given: reads, processes, commits. It has no thread
/// of its own: everything runs on `home`, and its clients must call back there too.
///
/// One coroutine, `work`, does everything that touches active tasks. Callbacks only queue events for it. Standbys have
/// a coroutine of their own, so that their requests never hold up processing.
class stream_thread {
 public:
  explicit stream_thread(thread_services with) : with_(std::move(with)), tasks_(with_) {}
  stream_thread(const stream_thread&) = delete;
  stream_thread& operator=(const stream_thread&) = delete;

  /// Works until `stop`, or until something fails.
  rt::task<result<void>> run();
  /// On `home`. `run` commits, leaves the group and returns.
  void stop();
  /// On `home`. The same without waiting for the brokers: `run` fails with `errc::timed_out` if work is uncommitted.
  void abort();
  [[nodiscard]] const thread_counts& counts() const { return with_.counts; }

  struct readable_task {
    /// Null if this thread can't answer for the task now. Valid until the caller returns to the executor.
    live_task* task = nullptr;
    bool is_standby = false;
    bool is_committing = false;
  };
  /// On `home`, from any posted function: the loop never waits in the middle of a record. An active task is readable
  /// while it runs and the thread is certain to be in the group; a standby whenever its stores are open.
  [[nodiscard]] readable_task find_readable(task_id id);

 private:
  struct group_event {
    enum class kind : std::uint8_t { assigned, revoking, lost };
    kind what;
    std::vector<topic_partition> partitions;
    /// Of `revoking`: the group waits for it.
    std::optional<promise<void>> done = {};
  };
  /// A commit before tasks leave saves idle ones too, so that their checkpoints are recent. The tasks that regroup
  /// a table also commit by themselves, since their updates wait for that.
  enum class commit_scope : std::uint8_t { regrouping_tasks, changed_tasks, all_tasks };

  // stream_thread.cpp: the loop and the group.
  rt::task<result<void>> open_clients();
  rt::task<result<void>> subscribe();
  rt::task<void> close_clients(bool has_failed);
  rt::task<result<void>> work();
  void queue_event(group_event event);
  [[nodiscard]] bool has_lost_tasks() const;
  rt::task<result<void>> apply_events();
  /// Adds tasks, with their standbys if the thread has any, and takes the rest of the latest assignment.
  result<void> apply_assignment(const std::vector<topic_partition>& added);
  /// Changes the subscription or starts a rebalance, if one is needed. Errors: those of the background work.
  rt::task<result<void>> update_membership();
  /// Gets the producer ready for transactions, and opens the tasks that are due.
  rt::task<result<void>> open_tasks();
  rt::task<result<void>> start_restored();
  /// Processes buffered records for a while. True if more could be done at once.
  rt::task<result<bool>> process();
  /// After the program's functions have run, which may have taken minutes. Errors: the sender's.
  rt::task<result<void>> resume_after_slow_step();

  // stream_thread_input.cpp
  rt::task<result<void>> read(bool is_busy);
  rt::task<void> pause_full_queues();
  /// Adds a batch to its queue, unless records before it are missing and the task has to react.
  result<void> enqueue(client::record_batch batch);
  /// Asks whether empty partitions are at their ends.
  rt::task<void> find_ends();
  /// Moves idle partitions past trailing transaction markers, so that their committed offsets show no lag.
  rt::task<void> skip_markers();
  /// The wall clock may close windows only as far as the brokers have confirmed that the input was read. Nor is a task
  /// idle while an open transaction hides some of its input. The timer clocks start from those ends too.
  rt::task<void> confirm_ends();
  [[nodiscard]] bool is_end_check_due();
  /// Before the last commit: the program's next version may have other steps.
  rt::task<result<void>> finish_batches();
  result<void> check_poll_interval();

  // stream_thread_commit.cpp
  [[nodiscard]] bool is_commit_due();
  /// When the open transaction, or the held updates of regrouped tables, must be committed. Nothing without either.
  [[nodiscard]] std::optional<rt::time_point> pending_output_deadline() const;
  /// `poll.ms`, or less if that deadline comes earlier.
  [[nodiscard]] std::chrono::milliseconds idle_wait() const;
  rt::task<result<void>> commit(commit_scope scope);
  /// Saves the stores whose commits didn't, if it is time to or memory is short. A large save goes on at the
  /// next calls. No task may have news.
  void save_stores_if_due();
  rt::task<result<void>> commit_transaction(const std::vector<task_slot*>& slots,
                                            std::map<topic_partition, client::committed_offset> offsets);
  rt::task<result<void>> write_and_commit(const std::vector<task_slot*>& slots);
  rt::task<result<void>> commit_offsets(std::map<topic_partition, client::committed_offset> offsets);
  /// Ends a transaction's commit that would wait in vain for a deleted topic.
  void cancel_doomed_commit();
  /// After a failed write or commit: all tasks resume at their last commit. Errors: `why`, if that can't help.
  rt::task<result<void>> recover(error why);
  /// Notes the loss in its task's commits. The rows just written may hide it from the next start otherwise.
  rt::task<result<void>> commit_loss_of(topic_partition changelog);

  // stream_thread_upkeep.cpp: periodic work.
  void do_upkeep();
  /// Also at the stop, since a short run may end before its first upkeep.
  void warn_of_results();
  void publish_metrics();
  void warn_if_stuck();
  void warn_of_other_topology();
  void purge_repartition_topics();
  void delete_unused_state();

  thread_services with_;
  std::stop_source stopping_;
  std::stop_source aborting_;
  task_set tasks_;
  std::unique_ptr<sender> sender_;
  std::shared_ptr<task_assignor> assignor_;
  std::optional<client::consumer> consumer_;
  std::optional<client::admin> admin_;
  std::optional<session_guard> session_;
  std::optional<restorer> restorer_;
  std::optional<pattern_watcher> patterns_;
  /// Only if the program `follows_live_traffic`.
  std::optional<traffic_watcher> traffic_;
  std::optional<task_opener> opener_;
  std::optional<standby_set> standbys_;
  rt::gate background_;

  std::deque<group_event> events_;
  /// The loop has ended, so nobody takes events any more.
  bool is_closing_ = false;
  /// Since when the thread has been in the group without a break.
  std::optional<rt::time_point> member_since_;
  /// The number of the last assignment that was applied.
  std::uint64_t assignment_number_ = 0;
  /// When the thread starts a rebalance unless another one comes first, and why.
  std::optional<rt::time_point> rebalance_at_;
  std::string_view rebalance_reason_;
  /// The topics whose offsets the transaction is committing, and the source that cancels that commit.
  std::set<std::string> committing_topics_;
  std::stop_source commit_cancel_;
  /// Tasks take turns; this one is next.
  std::size_t turn_ = 0;
  /// How far repartition topics have been processed since they were last purged.
  std::map<topic_partition, offset> purgeable_;
  rt::time_point last_poll_;
  rt::time_point last_commit_;
  rt::time_point last_regrouped_commit_{};
  rt::time_point last_save_;
  /// The tasks that the current save has yet to finish.
  std::set<task_id> unsaved_tasks_;
  rt::time_point next_marker_check_;
  rt::time_point next_end_check_{};
  rt::time_point next_hurried_end_check_{};
  rt::time_point last_purge_;
  rt::time_point last_upkeep_;
  rt::time_point last_in_group_;
  rt::time_point next_poll_warning_;
  rt::time_point next_topology_warning_;
  std::uint64_t processed_at_upkeep_ = 0;
};

}  // namespace moldau::streams
