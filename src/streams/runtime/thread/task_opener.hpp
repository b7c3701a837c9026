#pragma once

#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/group/assignor.hpp"
#include "streams/runtime/live/sender.hpp"
#include "streams/runtime/live/task_set.hpp"
#include "streams/runtime/restore/changelog_facts.hpp"
#include "streams/runtime/restore/restorer.hpp"
#include "streams/runtime/thread/pattern_watcher.hpp"

namespace moldau::streams {

/// Takes tasks from `assigned` to `restoring`: finds out where their input resumes, opens their stores or takes
/// over their standby's, and checks that the local state can be brought up to date.
class task_opener {
 public:
  struct clients {
    client::consumer& member;
    client::admin& admin;
    sender& output;
    restorer& changelogs;
    pattern_watcher& patterns;
    const task_assignor& group;
  };

  /// `stop` cancels the requests.
  task_opener(thread_services& with, task_set& tasks, clients through, std::stop_token stop)
      : with_(with), tasks_(tasks), clients_(through), stop_(std::move(stop)) {}

  /// The assigned tasks that can be opened now.
  [[nodiscard]] std::vector<task_slot*> due_tasks() const;
  /// Why the task's assignment doesn't fit this instance's topology, so that it has to wait for another one.
  [[nodiscard]] std::optional<std::string> find_mismatch(const task_slot& slot) const;
  /// Opens the tasks that are due. One that can't be opened now is tried again. Errors: the application must stop.
  rt::task<result<void>> open_assigned();
  /// Where a partition begins without a committed offset, or if the records at that offset are gone.
  [[nodiscard]] client::offset_reset reset_of(const topic_partition& partition) const;
  /// The partition no longer reaches its offset, so `reset_of` applies when its task opens again.
  void note_went_back(const topic_partition& partition) { went_back_.insert(partition); }

 private:
  /// The brokers' side of the tasks that are being opened.
  struct cluster_facts {
    std::map<topic_partition, client::committed_offset> starts;
    /// The inputs that had no committed offset.
    std::set<topic_partition> unread;
    std::map<topic_partition, offset> input_ends;
    changelog_map changelogs;
  };

  /// The topics whose sinks choose partitions themselves.
  [[nodiscard]] std::vector<std::string> partitioned_sinks() const;
  /// Whether the task that reads this partition has to know if it has run before.
  [[nodiscard]] bool tracks_replays(const topic_partition& partition) const;
  /// Instances of an earlier version may have gone on writing since the start. Errors: the tasks have to wait.
  rt::task<result<void>> check_abandoned_topics();
  rt::task<result<cluster_facts>> inspect(const std::vector<task_slot*>& slots);
  rt::task<result<void>> find_inputs_that_went_back(const cluster_facts& facts);
  /// A partition counts as added if the topic's first one has a commit.
  rt::task<void> warn_of_added_partition(topic_partition partition, std::int64_t skipped);
  rt::task<result<void>> find_starts(std::vector<topic_partition> inputs, cluster_facts& into);
  result<void> open(task_slot& slot, const cluster_facts& facts);
  /// After the task's time was set back. Returns why its stores must be rebuilt, if they must.
  [[nodiscard]] std::optional<std::string> reopen_windows(live_task& task, const changelog_map& changelogs) const;
  result<void> retry_later(const std::vector<task_slot*>& slots, const error& why);

  thread_services& with_;
  task_set& tasks_;
  clients clients_;
  std::stop_token stop_;
  std::set<topic_partition> went_back_;
};

}  // namespace moldau::streams
