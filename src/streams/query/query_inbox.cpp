#include "streams/query/query_inbox.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {
namespace {

constexpr std::size_t waiting_scans_max = 20'000;
/// Scans get this long before the tasks' next turn, so that a flood of queries can't stop the processing...
constexpr std::chrono::milliseconds scan_slice{5};
/// ...and this long after a commit, which comes less often.
constexpr std::chrono::milliseconds committed_scan_slice{50};

std::unexpected<error> retry_scan(const running_query& query, task_id task, std::string_view why) {
  return fail(query_errc::try_again,
              fmt::format("partition {} of store {} {}: try again", task.partition, query.query().store, why));
}

/// At least once, a former owner may have shown the results of records that it never committed.
bool has_passed_former_owner(live_task& task) {
  return std::ranges::all_of(task.queues(), [](const auto& each) { return each.second.has_passed_initial_end(); });
}

}  // namespace

query_inbox::query_inbox(rt::world& home, bool is_exactly_once, task_finder find_task, global_stores* globals)
    : home_(home), is_exactly_once_(is_exactly_once), find_task_(std::move(find_task)), globals_(globals) {}

void query_inbox::add(std::shared_ptr<running_query> query, std::optional<task_id> task) {
  std::unique_lock held(mutex_);
  if (!is_closed_ && size_ < waiting_scans_max) {
    added_.push_back({std::move(query), task});
    ++size_;
    return schedule();
  }
  const bool is_closed = is_closed_;
  held.unlock();
  query->deliver(is_closed ? fail(errc::closed, "the application has stopped")
                           : fail(query_errc::try_again, "too many queries wait for a stream thread: try again"));
}

void query_inbox::schedule() {
  has_new_.store(true, std::memory_order_relaxed);
  if (is_closed_ || std::exchange(is_scheduled_, true)) return;
  home_.post([self = shared_from_this()] {
    {
      const std::lock_guard held(self->mutex_);
      self->is_scheduled_ = false;
      if (self->is_closed_) return;
    }
    self->serve_new();
  });
}

void query_inbox::close() {
  std::deque<request> added;
  {
    const std::lock_guard held(mutex_);
    if (std::exchange(is_closed_, true)) return;
    added.swap(added_);
  }
  for (std::deque<request>* queue : {&uncommitted_, &ready_, &added}) {
    for (const request& each : std::exchange(*queue, {})) {
      each.query->deliver(fail(errc::closed, "the application has stopped"));
    }
  }
}

void query_inbox::serve_new() {
  {
    const std::lock_guard held(mutex_);
    has_new_.store(false, std::memory_order_relaxed);
    std::ranges::move(added_, std::back_inserter(ready_));
    added_.clear();
  }
  serve(ready_, scan_slice);
  if (ready_.empty()) return;
  const std::lock_guard held(mutex_);
  schedule();
}

void query_inbox::serve_after_commit() {
  if (!uncommitted_.empty()) serve(uncommitted_, committed_scan_slice);
}

void query_inbox::serve(std::deque<request>& from, rt::duration time) {
  const rt::time_point end = home_.now() + time;
  std::size_t served = 0;
  // A request may go back into the same queue.
  for (std::size_t left = from.size(); left > 0; --left) {
    request next = std::move(from.front());
    from.pop_front();
    if (next.query->is_finished()) {
      ++served;
    } else if (std::optional<result<scanned_rows>> outcome = scan(next)) {
      next.query->deliver(*std::move(outcome));
      ++served;
    } else {
      uncommitted_.push_back(std::move(next));
    }
    if (home_.now() >= end) break;
  }
  const std::lock_guard held(mutex_);
  size_ -= served;
}

std::optional<result<scanned_rows>> query_inbox::scan(const request& what) try {
  const running_query& query = *what.query;
  const std::string& name = query.query().store;
  if (!what.task) {
    state_store* const store = globals_ == nullptr ? nullptr : globals_->find(name);
    MOLDAU_ASSERT(store != nullptr);
    return result<scanned_rows>(query.scan(*store, 0));
  }
  const task_id id = *what.task;
  const bool allows_stale = query.query().allow_stale;
  const stream_thread::readable_task found = find_task_(id);
  if (found.task == nullptr || (found.is_standby && !allows_stale)) {
    return retry_scan(query, id, "is moving or being restored, or this instance has lost contact with its group");
  }
  live_task& task = *found.task;
  if (!found.is_standby && is_exactly_once_ && (found.is_committing || task.has_news())) return std::nullopt;
  if (!is_exactly_once_ && !allows_stale && !has_passed_former_owner(task)) {
    return retry_scan(query, id, "is catching up with its input");
  }
  state_store* const store = task.core().find_store(name);
  MOLDAU_ASSERT(store != nullptr);
  scanned_rows rows = query.scan(*store, id.partition);
  task.warn_of_expired_windows(name, query.query().times.from_ms);
  // A store that can't be read reports no rows, and fails its task.
  if (task.failure()) return retry_scan(query, id, "has failed (" + task.failure()->message + ")");
  return result<scanned_rows>(std::move(rows));
} catch (...) {
  return fail(errc::kafka_storage_error,
              fmt::format("store {} can't be read: {}", what.query->query().store, current_exception_text()));
}

}  // namespace moldau::streams
