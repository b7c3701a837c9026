#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams/metrics.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// The totals of one thread.
struct thread_counts {
  record_counts records;
  std::uint64_t commits = 0;
  std::uint64_t task_restarts = 0;
  std::uint64_t promotions = 0;
  double processed_per_second = 0;
  /// By the node's name. Running tasks point to the entries.
  std::map<std::string, join_counts> joins = {};
};

struct task_place {
  std::size_t thread = 0;
  bool is_standby = false;
};

/// Collects the states and numbers of an application's threads, for `application::state` and `metrics`. Any thread.
class status_board {
 public:
  using state_listener = std::function<void(application_state now, application_state before)>;

  /// `listener` is called without a lock, and must not throw.
  explicit status_board(std::string application_id, state_listener listener = {})
      : application_id_(std::move(application_id)), listener_(std::move(listener)) {}

  /// A thread has applied an assignment, which may be empty.
  void note_assignment(std::size_t thread = 0, std::int64_t received_ms = 0, bool is_balanced = true);
  /// Replaces the thread's standbys.
  void set_standbys(std::size_t thread, std::map<task_id, standby_metrics> standbys);
  void set_state(std::size_t thread, task_id task, task_state state);
  void set_metrics(std::size_t thread, task_id task, task_metrics metrics);
  void set_counts(std::size_t thread, const thread_counts& counts);
  /// `stopped` or `failed`.
  void end(application_state state);

  [[nodiscard]] application_state state() const;
  [[nodiscard]] application_metrics metrics() const;
  [[nodiscard]] std::map<std::string, join_counts> joins() const;
  /// The threads that have the task or a standby of it, in any state.
  [[nodiscard]] std::vector<task_place> places_of(task_id task) const;

 private:
  [[nodiscard]] application_state current_state() const;
  /// Queues a change of the state, and delivers the queue unless another thread is doing so.
  void notify_listener(std::unique_lock<std::mutex>& held);

  const std::string application_id_;
  const state_listener listener_;
  mutable std::mutex mutex_;
  std::uint64_t assignments_ = 0;
  std::int64_t last_assignment_ms_ = 0;
  /// By thread, as of its last assignment.
  std::map<std::size_t, bool> is_balanced_;
  /// Whether any task has got past `assigned`.
  bool has_opened_ = false;
  std::optional<application_state> ended_;
  /// The last state that the listener has heard, then those that it has yet to hear.
  std::deque<application_state> announced_{application_state::starting};
  bool is_notifying_ = false;
  std::map<std::pair<task_id, std::size_t>, task_metrics> tasks_;
  std::map<std::size_t, std::map<task_id, standby_metrics>> standbys_;
  std::map<std::size_t, thread_counts> counts_;
};

}  // namespace moldau::streams
