#include "streams/runtime/services/status_board.hpp"

#include <algorithm>

namespace moldau::streams {

void status_board::note_assignment(std::size_t thread, std::int64_t received_ms, bool is_balanced) {
  std::unique_lock held(mutex_);
  ++assignments_;
  last_assignment_ms_ = std::max(last_assignment_ms_, received_ms);
  is_balanced_[thread] = is_balanced;
  notify_listener(held);
}

void status_board::set_standbys(std::size_t thread, std::map<task_id, standby_metrics> standbys) {
  const std::lock_guard held(mutex_);
  standbys_[thread] = std::move(standbys);
}

std::vector<task_place> status_board::places_of(task_id task) const {
  const std::lock_guard held(mutex_);
  std::vector<task_place> out;
  for (auto at = tasks_.lower_bound({task, 0}); at != tasks_.end() && at->first.first == task; ++at) {
    out.push_back({.thread = at->first.second});
  }
  for (const auto& [thread, standbys] : standbys_) {
    if (standbys.contains(task)) out.push_back({.thread = thread, .is_standby = true});
  }
  return out;
}

void status_board::set_state(std::size_t thread, task_id task, task_state state) {
  std::unique_lock held(mutex_);
  if (state == task_state::closed) {
    tasks_.erase({task, thread});
  } else if (state == task_state::assigned) {
    tasks_[{task, thread}] = {.id = to_string(task), .thread = thread};
  } else {
    tasks_.at({task, thread}).state = state;
    has_opened_ = true;
  }
  notify_listener(held);
}

void status_board::set_metrics(std::size_t thread, task_id task, task_metrics metrics) {
  const std::lock_guard held(mutex_);
  task_metrics& known = tasks_.at({task, thread});
  known.uncommitted_bytes = metrics.uncommitted_bytes;
  known.inputs = std::move(metrics.inputs);
  known.stores = std::move(metrics.stores);
}

void status_board::set_counts(std::size_t thread, const thread_counts& counts) {
  const std::lock_guard held(mutex_);
  counts_[thread] = counts;
}

void status_board::end(application_state state) {
  std::unique_lock held(mutex_);
  ended_ = state;
  notify_listener(held);
}

void status_board::notify_listener(std::unique_lock<std::mutex>& held) {
  if (!listener_) return;
  if (const application_state now = current_state(); now != announced_.back()) announced_.push_back(now);
  if (std::exchange(is_notifying_, true)) return;
  while (announced_.size() > 1) {
    const application_state before = announced_.front();
    announced_.pop_front();
    const application_state now = announced_.front();
    held.unlock();
    listener_(now, before);
    held.lock();
  }
  is_notifying_ = false;
}

application_state status_board::current_state() const {
  if (ended_) return *ended_;
  if (assignments_ == 0) return application_state::starting;
  const bool is_ready = std::ranges::all_of(tasks_, [](const auto& each) {
    return each.second.state == task_state::running || each.second.state == task_state::committing;
  });
  if (is_ready) return application_state::running;
  return has_opened_ ? application_state::restoring : application_state::starting;
}

application_state status_board::state() const {
  const std::lock_guard held(mutex_);
  return current_state();
}

application_metrics status_board::metrics() const {
  const std::lock_guard held(mutex_);
  application_metrics out{.application_id = application_id_, .state = current_state()};
  for (const auto& [thread, counts] : counts_) {
    out.records.processed += counts.records.processed;
    out.records.written += counts.records.written;
    out.records.dropped += counts.records.dropped;
    out.records.skipped += counts.records.skipped;
    out.records.dead_letters += counts.records.dead_letters;
    out.records.restored += counts.records.restored;
    out.commits += counts.commits;
    out.task_restarts += counts.task_restarts;
    out.promotions += counts.promotions;
    if (!ended_) out.processed_per_second += counts.processed_per_second;
  }
  for (const auto& [key, task] : tasks_) out.tasks.push_back(task);
  for (const auto& [thread, standbys] : standbys_) {
    for (const auto& [task, standby] : standbys) out.standbys.push_back(standby);
  }
  out.rebalances = assignments_;
  out.last_rebalance_ms = last_assignment_ms_;
  out.is_balanced = assignments_ > 0 && std::ranges::all_of(is_balanced_, [](const auto& each) { return each.second; });
  return out;
}

std::map<std::string, join_counts> status_board::joins() const {
  const std::lock_guard held(mutex_);
  std::map<std::string, join_counts> out;
  for (const auto& [thread, counts] : counts_) {
    for (const auto& [node, join] : counts.joins) {
      out[node].lookups += join.lookups;
      out[node].misses += join.misses;
    }
  }
  return out;
}

}  // namespace moldau::streams
