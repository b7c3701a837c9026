#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/group/assignor.hpp"
#include "streams/runtime/live/live_task.hpp"
#include "streams/runtime/restore/changelog_facts.hpp"

namespace moldau::streams {

/// The standbys and warm-ups of one stream thread. Each is a task whose restore never ends, so it can become the active
/// task with its stores open. A table that is restored from its own topic stays at or below the committed offset.
///
/// `run` is a coroutine beside the thread's loop, on the same executor. The loop may remove standbys whenever `run`
/// waits, but only `run` opens them.
class standby_set {
 public:
  struct taken {
    /// Null if the thread has no open standby of the task.
    std::unique_ptr<live_task> task = {};
    bool has_caught_up = false;
  };

  /// Standbys write nothing: `output` is for the time after their promotion.
  standby_set(thread_services& with, task_assignor& group, client::admin& admin, sender& output)
      : with_(with), group_(group), admin_(admin), output_(output) {}

  /// Follows the changelogs until `stop`, or until `status` has an error.
  rt::task<void> run();
  void stop();
  /// After `run` has ended: saves and closes the stores.
  void close_all();
  rt::task<void> close_consumer(client::close_options how);
  /// Errors: the application must stop.
  [[nodiscard]] result<void> status() const;

  /// The standby of a task that the assignment makes active here stays until `take`.
  void assign(const thread_assignment& assignment);
  [[nodiscard]] taken take(task_id id);
  /// Null unless its stores are open.
  [[nodiscard]] live_task* find_open(task_id id);
  /// Whether the group waits for a copy that has caught up. True once for each assignment.
  [[nodiscard]] bool take_rebalance_request();

 private:
  struct followed_store {
    std::optional<std::int64_t> tombstone_retention_ms = {};
    /// The changelog's end at a moment: a store that reaches it was in sync as of then.
    std::int64_t sampled_end = 0;
    std::int64_t sampled_ms = 0;
    /// A table's own topic is paused at the committed offset.
    bool is_paused = false;
  };
  struct standby {
    thread_assignment::copy assigned = {};
    /// This thread holds the instance's claim to the task's folder.
    bool is_claimed = false;
    /// Null while it is closed.
    std::unique_ptr<live_task> task = {};
    std::map<std::string, followed_store> stores = {};
    rt::time_point open_at{};
    /// When the changelogs' ends were last known.
    rt::time_point refreshed_at{};
    /// It counts as caught up until the next assignment, so that the rebalance it has asked for isn't in vain.
    bool has_reported = false;
  };
  using committed_map = std::map<topic_partition, client::committed_offset>;

  // standby_set.cpp: the life of standbys.
  rt::task<result<void>> step();
  rt::task<void> wait_for_news(std::chrono::milliseconds timeout);
  rt::task<result<void>> open_due();
  result<void> open(task_id id, standby& entry, const changelog_map& changelogs, committed_map committed);
  void close(task_id id, standby& entry);
  /// Deletes its local state. It is opened again later.
  result<void> rebuild(task_id id, standby& entry, std::string_view why);
  result<void> check_failures();
  void save_if_due();
  [[nodiscard]] std::optional<std::int64_t> lag_of(const standby& entry) const;
  [[nodiscard]] copy_progress progress_of(const standby& entry) const;
  /// Tells the assignor and the status board, if something has changed or some time has passed.
  void publish(bool has_changed);
  void warn_of_delay(const error& why);

  // standby_set_reading.cpp: the changelogs.
  rt::task<result<void>> assign_consumer();
  /// Learns the changelogs' ends and the active tasks' commits.
  rt::task<result<void>> refresh();
  void apply_commits(standby& entry, const committed_map& committed) const;
  rt::task<result<void>> poll(std::chrono::milliseconds timeout);
  /// Applies records, and the consumer's positions after them.
  result<void> advance(const std::vector<client::record_batch>& batches,
                       const std::map<topic_partition, offset>& positions, std::vector<topic_partition>& overshot);
  rt::task<result<void>> rebuild_cut_off(error why);
  [[nodiscard]] std::vector<topic_partition> open_changelogs() const;

  thread_services& with_;
  task_assignor& group_;
  client::admin& admin_;
  sender& output_;
  std::stop_source stopping_;
  rt::event news_;
  std::optional<error> failure_;
  /// Made for the first standby.
  std::optional<client::consumer> consumer_;
  std::map<task_id, standby> standbys_;
  /// Changes whenever a standby is opened or closed, and the value that the consumer's assignment was made for.
  std::uint64_t version_ = 0;
  std::uint64_t assigned_version_ = 0;
  bool is_assigned_ = false;
  bool has_requested_rebalance_ = false;
  std::map<task_id, copy_progress> published_progress_;
  rt::time_point publish_at_{};
  rt::time_point refresh_at_{};
  rt::time_point save_at_{};
  rt::time_point warn_at_{};
};

}  // namespace moldau::streams
