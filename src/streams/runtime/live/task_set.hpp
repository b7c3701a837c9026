#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "core/base/assert.hpp"
#include "streams/runtime/live/live_task.hpp"
#include "streams/runtime/services/thread_services.hpp"

namespace moldau::streams {

/// The transitions of a task's life:
///
///     assigned --> restoring --> running <--> committing
///
/// Every state also leads back to `assigned`, which discards the work since the last commit, and on to `closed`.
[[nodiscard]] constexpr bool is_transition(task_state from, task_state to) {
  if (from == task_state::closed) return false;
  switch (to) {
    case task_state::assigned:
    case task_state::closed:
      return true;
    case task_state::restoring:
      return from == task_state::assigned;
    case task_state::running:
      return from == task_state::restoring || from == task_state::committing;
    case task_state::committing:
      return from == task_state::running;
  }
  return false;
}

/// A task that the group has given to this thread. Only `task_set` changes its state.
class task_slot {
 public:
  explicit task_slot(task_id id) : id_(id) {}

  [[nodiscard]] task_id id() const { return id_; }
  [[nodiscard]] task_state state() const { return state_; }
  /// There is none while the task is only `assigned`.
  [[nodiscard]] live_task& task() const {
    MOLDAU_ASSERT(task_ != nullptr);
    return *task_;
  }

  /// While the task is only `assigned`: the standby whose open stores it will take over, or null.
  [[nodiscard]] live_task* standby() const { return standby_.get(); }

  /// The task's input, and for each partition whether the consumer has paused it.
  std::map<topic_partition, bool> partitions;
  /// It isn't opened before this time.
  rt::time_point retry_at{};
  /// For the warning about a task that is stuck: when it was last seen to make progress or to have nothing to do.
  rt::time_point active_at{};

 private:
  friend class task_set;
  task_id id_;
  task_state state_ = task_state::assigned;
  std::unique_ptr<live_task> task_;
  std::unique_ptr<live_task> standby_;
};

/// The step that a task keeps failing at. Each has a timeout of its own, which only that step's success resets.
enum class stalled_step : std::uint8_t { open, commit };

/// The tasks of one stream thread and their state machine. Only the thread's main loop calls it, so a task never goes
/// away while that loop waits.
class task_set {
 public:
  explicit task_set(thread_services& with) : with_(with) {}

  [[nodiscard]] task_id task_of(const topic_partition& partition) const;
  /// Null if the thread doesn't have the partition's task.
  [[nodiscard]] task_slot* find(const topic_partition& partition);
  [[nodiscard]] std::vector<task_slot*> all();
  [[nodiscard]] std::vector<task_slot*> in_state(task_state state);
  [[nodiscard]] std::size_t uncommitted_bytes() const;
  /// Changes whenever a task enters or leaves `restoring`.
  [[nodiscard]] std::uint64_t restoring_version() const { return restoring_version_; }

  /// A task that is open and gets or loses some of its partitions is restarted: commit it before.
  void assign(const std::vector<topic_partition>& partitions);
  void remove(const std::vector<topic_partition>& partitions);
  void close_all();

  void open(task_slot& slot, std::unique_ptr<live_task> task);
  /// Keeps the standby of a task that has just been assigned, until `promote` makes it the task.
  void add_standby(std::unique_ptr<live_task> standby, bool has_caught_up);
  void promote(task_slot& slot);
  /// Between `restoring`, `running` and `committing`.
  void advance(task_slot& slot, task_state to);
  /// Discards the task's work since its last commit. It is opened again after a backoff. An open transaction
  /// fails, which restarts the other tasks too.
  void restart(task_slot& slot);
  /// The same, and deletes its local state. Errors: the state can't be deleted.
  result<void> rebuild(task_slot& slot, std::string_view why);
  /// Rebuilds tasks whose state is damaged. Errors: why another task can't go on.
  result<void> check_failures();

  /// Errors: `why`, if the task has been failing at this step for `task.timeout.ms`.
  result<void> note_stall(task_id task, stalled_step step, const error& why);
  void clear_stall(task_id task, stalled_step step) { stalls_.erase({task, step}); }

 private:
  void move_to(task_slot& slot, task_state to);

  thread_services& with_;
  std::map<task_id, task_slot> slots_;
  /// Since when. An entry outlives its slot until the next assignment, for a lost task often comes straight back.
  std::map<std::pair<task_id, stalled_step>, rt::time_point> stalls_;
  std::uint64_t restoring_version_ = 0;
};

}  // namespace moldau::streams
