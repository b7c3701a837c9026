#pragma once

#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

#include "core/rt/world.hpp"
#include "moldau/streams/application.hpp"
#include "streams/runtime/services/client_settings.hpp"
#include "streams/runtime/services/held_state.hpp"
#include "streams/runtime/services/status_board.hpp"
#include "streams/runtime/task/burst_timer.hpp"
#include "streams/runtime/task/record_cache.hpp"
#include "streams/runtime/time/late_records.hpp"
#include "streams/state/task_storage.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// Stores that every task may read.
class global_stores {
 public:
  virtual ~global_stores() = default;
  virtual state_store* find(std::string_view name) = 0;
};

/// The queries that wait for one stream thread. The thread's loop calls this between two records.
class pending_queries {
 public:
  virtual ~pending_queries() = default;
  /// Answers new queries. Without any it costs one atomic load.
  void serve_if_any() {
    if (has_new_.load(std::memory_order_relaxed)) serve_new();
  }
  /// Exactly once: whether a query waits for the open transaction to end.
  [[nodiscard]] virtual bool waits_for_commit() const = 0;
  /// After a commit, successful or not, and before the next record is processed.
  virtual void serve_after_commit() = 0;

 protected:
  virtual void serve_new() = 0;
  std::atomic<bool> has_new_ = false;
};

/// The parts of the application that a stream thread works with. They outlive the thread and its tasks.
struct thread_services {
  const application_plan& plan;
  /// `options.client.log` is set.
  const application_options& options;
  rt::world& home;
  storage_keeper& storage;
  /// The memory of this thread's stores.
  std::shared_ptr<cache_budget> caches;
  /// Null without global stores.
  global_stores* globals;
  std::shared_ptr<held_state> held;
  status_board& board;
  /// Of this thread in the program.
  std::size_t number = 0;
  /// Their handlers lead to `home`.
  client_settings clients;
  /// The thread's own; copied to `board` now and then.
  thread_counts counts = {};
  /// Null for the reader of global stores.
  pending_queries* queries = nullptr;
  record_cache_budget record_caches = {};
  burst_timer bursts = {};
  late_records late = {};
  /// Of the users' topics: the last record from the future that has moved a task's time.
  newest_record future_record = {};
  /// With watermarks: the tasks that the thread has run so far. An outage starts them again.
  std::set<task_id> started_tasks = {};
  /// With watermarks: records may be waiting for quiet partitions until then, also in other instances. So the thread
  /// confirms the ends of its partitions, and sends its watermarks, more often.
  rt::time_point hurried_until = {};

  /// The time is enough for a record to pass several internal topics.
  void hurry() { hurried_until = home.now() + std::chrono::seconds(3); }
  [[nodiscard]] bool is_exactly_once() const { return options.guarantee == guarantee::exactly_once; }

  template <typename... Arguments>
  void warn(fmt::format_string<Arguments...> text, Arguments&&... arguments) const {
    options.client.log(client::log_severity::warn, fmt::format(text, std::forward<Arguments>(arguments)...));
  }
  template <typename... Arguments>
  void inform(fmt::format_string<Arguments...> text, Arguments&&... arguments) const {
    options.client.log(client::log_severity::info, fmt::format(text, std::forward<Arguments>(arguments)...));
  }
};

}  // namespace moldau::streams
