#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "streams/query/running_query.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/runtime/thread/stream_thread.hpp"

namespace moldau::streams {

/// The scans that wait for one stream thread. Stores have no locks, so their own thread reads them, between two
/// records. Exactly once, a scan of a task with uncommitted work waits for the next commit.
class query_inbox final : public pending_queries, public std::enable_shared_from_this<query_inbox> {
 public:
  using task_finder = std::function<stream_thread::readable_task(task_id)>;

  /// `find_task` and `globals`, which may be null, are used on `home` until `close`.
  query_inbox(rt::world& home, bool is_exactly_once, task_finder find_task, global_stores* globals);

  /// Without `task` the store is a global one. Every outcome goes to the query. Any thread.
  void add(std::shared_ptr<running_query> query, std::optional<task_id> task);
  /// Fails the scans that wait, and later ones. On `home`, or when that thread has no more work.
  void close();

  [[nodiscard]] bool waits_for_commit() const override { return !uncommitted_.empty(); }
  void serve_after_commit() override;

 private:
  struct request {
    std::shared_ptr<running_query> query;
    std::optional<task_id> task;
  };

  void serve_new() override;
  /// With the lock held.
  void schedule();
  /// Takes requests from the front of `from`, for `time` at most.
  void serve(std::deque<request>& from, rt::duration time);
  /// Nothing if the request has to wait for a commit.
  [[nodiscard]] std::optional<result<scanned_rows>> scan(const request& what);

  rt::world& home_;
  const bool is_exactly_once_;
  const task_finder find_task_;
  global_stores* const globals_;

  std::mutex mutex_;
  bool is_closed_ = false;
  bool is_scheduled_ = false;
  std::deque<request> added_;
  /// Requests in all three queues.
  std::size_t size_ = 0;

  /// These belong to `home_`.
  std::deque<request> ready_;
  std::deque<request> uncommitted_;
};

}  // namespace moldau::streams
