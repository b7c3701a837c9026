#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/ids.hpp"
#include "streams/topology/task_id.hpp"

namespace moldau::streams {

/// Why a thread keeps a copy of a task's stores. The numbers are sent to other instances.
enum class copy_role : std::uint8_t {
  standby = 0,          ///< One of `num.standby.replicas`.
  awaited_standby = 1,  ///< The same, and the task moves here once the copy has caught up.
  warmup = 2,           ///< An extra copy: the task, or one of its standbys, moves here once it has caught up.
  incoming = 3,         ///< The owner is giving the task up, and the next rebalance assigns it here.
};

[[nodiscard]] constexpr bool is_awaited(copy_role role) {
  return role == copy_role::awaited_standby || role == copy_role::warmup;
}

/// The holder of a copy judges this itself: offsets that members report at different moments can't be compared
/// while the changelog grows quickly. The numbers are sent to other instances.
enum class copy_progress : std::uint8_t { closed = 0, behind = 1, caught_up = 2 };

struct held_copy {
  copy_role role = copy_role::standby;
  copy_progress progress = copy_progress::closed;

  friend bool operator==(const held_copy&, const held_copy&) = default;
};

/// A member of the group: a stream thread.
struct spread_thread {
  /// The tasks that it owns now.
  std::vector<task_id> active = {};
  std::map<task_id, held_copy> copies = {};
};

/// An instance of the application: its threads share the stores on its disk.
struct spread_process {
  /// By the member's id; one at least.
  std::map<std::string, spread_thread> threads;
  /// The state that it has of each task: the sum of the stores' changelog offsets.
  std::map<task_id, std::int64_t> stored = {};
  /// Its tasks that are running, or that it took over with a copy that had caught up.
  std::set<task_id> current = {};
};

struct spread_request {
  /// In ascending order.
  std::vector<task_id> tasks;
  /// The tasks that have a store with a changelog.
  std::set<task_id> logged = {};
  std::map<uuid, spread_process> processes = {};
  std::size_t standby_replicas = 0;
  std::size_t warmups_max = 2;
  std::int64_t acceptable_lag = 10'000;
};

struct thread_share {
  std::vector<task_id> active = {};
  std::map<task_id, copy_role> copies = {};

  friend bool operator==(const thread_share&, const thread_share&) = default;
};

struct task_spread {
  /// By the member's id. A task that another thread has to give up first is active nowhere.
  std::map<std::string, thread_share> threads = {};
  /// No task or standby waits for a warm-up or for its former owner.
  bool is_balanced = true;
  /// Another rebalance could improve the result.
  bool needs_follow_up = false;
};

/// Assigns tasks and their copies. In the end, the numbers of tasks of any two threads differ by one at most, and so do
/// their numbers of tasks with changelogs. A task with changelogs goes only to an instance whose state has caught up,
/// or that has the most of it; the other moves wait for warm-ups. As little as possible moves.
[[nodiscard]] task_spread spread_tasks(const spread_request& request);

}  // namespace moldau::streams
