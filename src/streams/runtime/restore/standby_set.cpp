#include "streams/runtime/restore/standby_set.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {
namespace {

constexpr std::chrono::milliseconds standby_refresh_interval{1'000};
/// A standby's lag is unknown when its changelogs' ends are older than this.
constexpr std::chrono::seconds standby_lag_lifetime{10};
/// How often a standby tries to claim the folder that another task of the instance still has.
constexpr std::chrono::milliseconds standby_claim_interval{200};
constexpr std::chrono::seconds standby_save_interval{10};
constexpr std::chrono::seconds standby_warning_interval{10};
/// A promotion has to save this much at most.
constexpr std::size_t standby_unsaved_bytes_max = std::size_t{32} << 20U;

}  // namespace

void standby_set::stop() {
  stopping_.request_stop();
  if (consumer_) consumer_->wakeup();
  news_.notify_all();
}

result<void> standby_set::status() const {
  if (failure_) return std::unexpected(*failure_);
  return {};
}

void standby_set::close_all() {
  for (auto& [id, entry] : standbys_) close(id, entry);
  standbys_.clear();
  publish(true);
}

rt::task<void> standby_set::close_consumer(client::close_options how) {
  if (consumer_) static_cast<void>(co_await consumer_->close(how));
}

void standby_set::assign(const thread_assignment& assignment) {
  for (auto at = standbys_.begin(); at != standbys_.end();) {
    if (assignment.copies.contains(at->first)) {
      ++at;
    } else if (at->second.task && assignment.active.contains(at->first)) {
      at->second.assigned.role = copy_role::incoming;
      ++at;
    } else {
      close(at->first, at->second);
      at = standbys_.erase(at);
    }
  }
  for (const auto& [id, copy] : assignment.copies) {
    standby& entry = standbys_[id];
    entry.assigned = copy;
    entry.has_reported = entry.has_reported && copy.role == copy_role::incoming;
  }
  has_requested_rebalance_ = false;
  publish(true);
  if (is_assigned_) consumer_->wakeup();
  news_.notify_all();
}

standby_set::taken standby_set::take(task_id id) {
  const auto found = standbys_.find(id);
  if (found == standbys_.end()) return {};
  standby& entry = found->second;
  taken out{.has_caught_up = progress_of(entry) == copy_progress::caught_up};
  out.task = std::move(entry.task);
  if (out.task) ++version_;
  if (entry.is_claimed) with_.held->release_standby(id, with_.home.now());
  standbys_.erase(found);
  publish(true);
  return out;
}

live_task* standby_set::find_open(task_id id) {
  const auto found = standbys_.find(id);
  if (found == standbys_.end() || !found->second.task || found->second.task->failure()) return nullptr;
  return found->second.task.get();
}

bool standby_set::take_rebalance_request() {
  bool has_caught_up = false;
  for (auto& [id, entry] : standbys_) {
    if (!is_awaited(entry.assigned.role) || progress_of(entry) != copy_progress::caught_up) continue;
    entry.has_reported = has_caught_up = true;
  }
  if (!has_caught_up || std::exchange(has_requested_rebalance_, true)) return false;
  publish(true);
  return true;
}

rt::task<void> standby_set::wait_for_news(std::chrono::milliseconds timeout) {
  if (stopping_.stop_requested()) co_return;
  const auto timer = with_.home.post_at(with_.home.now() + timeout, [this] { news_.notify_all(); });
  co_await news_.wait();
}

rt::task<void> standby_set::run() {
  try {
    while (!stopping_.stop_requested()) {
      if (standbys_.empty() && !is_assigned_) {
        co_await news_.wait();
        continue;
      }
      const result<void> outcome = co_await step();
      publish(false);
      if (outcome || stopping_.stop_requested()) continue;
      if (failure_) co_return;
      if (!is_transient_read_error(outcome.error())) {
        failure_ = error{outcome.error().code, "a standby can't read its changelogs: " + outcome.error().message};
        co_return;
      }
      // Opening them again checks the local state against the changelogs.
      warn_of_delay(outcome.error());
      for (auto& entry : standbys_) close(entry.first, entry.second);
      publish(true);
      co_await wait_for_news(std::chrono::milliseconds(with_.options.client.retry_backoff_max_ms));
    }
  } catch (...) {
    failure_ = error{errc::unknown_server_error, current_exception_text()};
  }
}

rt::task<result<void>> standby_set::step() {
  if (!consumer_) {
    client::consumer_options options = with_.clients.restore_consumer;
    // Only to read the committed offsets: it never subscribes or commits.
    options.group_id = with_.options.application_id;
    MOLDAU_CO_TRY_ASSIGN(consumer_, client::consumer::make(std::move(options)));
  }
  MOLDAU_CO_TRY(co_await open_due());
  MOLDAU_CO_TRY(check_failures());
  while (assigned_version_ != version_) MOLDAU_CO_TRY(co_await assign_consumer());
  if (is_assigned_ && with_.home.now() >= refresh_at_) {
    refresh_at_ = with_.home.now() + standby_refresh_interval;
    MOLDAU_CO_TRY(co_await refresh());
    publish(true);
  }
  if (assigned_version_ != version_ || stopping_.stop_requested()) co_return result<void>();
  const bool has_closed = std::ranges::any_of(standbys_, [](const auto& each) { return !each.second.task; });
  const std::chrono::milliseconds longest = has_closed ? standby_claim_interval : standby_refresh_interval;
  if (is_assigned_) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(refresh_at_ - with_.home.now());
    MOLDAU_CO_TRY(co_await poll(std::clamp(left, std::chrono::milliseconds(0), longest)));
  } else if (has_closed) {
    co_await wait_for_news(longest);
  }
  save_if_due();
  co_return check_failures();
}

rt::task<result<void>> standby_set::open_due() {
  std::vector<task_id> due;
  std::set<topic_partition> partitions;
  std::vector<topic_partition> inputs;
  for (auto& [id, entry] : standbys_) {
    // Another thread of this instance has been given the active task, and this one hasn't heard of it yet.
    if (entry.is_claimed && with_.held->is_claimed(id)) close(id, entry);
    if (entry.task || with_.home.now() < entry.open_at) continue;
    // The claim comes before the requests: a task that is still running here could get ahead of their responses.
    entry.is_claimed = entry.is_claimed || with_.held->try_claim_standby(id);
    if (!entry.is_claimed) continue;
    due.push_back(id);
    add_changelogs(with_.plan, id, partitions);
    inputs.insert(inputs.end(), entry.assigned.inputs.begin(), entry.assigned.inputs.end());
  }
  if (due.empty()) co_return result<void>();
  // Only a table's own topic needs its offset here. The call waits for commits that are in progress.
  std::erase_if(inputs, [&](const topic_partition& each) { return !partitions.contains(each); });
  const std::stop_token stop = stopping_.get_token();
  result<committed_map> committed = committed_map();
  if (!inputs.empty()) committed = co_await consumer_->committed(std::move(inputs)).stopped_by(stop);
  result<changelog_map> changelogs = changelog_map();
  if (committed) {
    changelogs = co_await inspect_changelogs(admin_, *consumer_, with_.clients.restore_consumer.isolation,
                                             std::move(partitions), stop);
  } else {
    changelogs = std::unexpected(committed.error());
  }
  if (stop.stop_requested()) co_return result<void>();
  for (const task_id id : due) {
    const auto found = standbys_.find(id);
    if (found == standbys_.end() || !found->second.is_claimed || with_.held->is_claimed(id)) continue;
    standby& entry = found->second;
    entry.open_at = with_.home.now() + std::chrono::milliseconds(with_.options.client.retry_backoff_max_ms);
    const result<void> opened =
        changelogs ? open(id, entry, *changelogs, *committed) : result<void>(std::unexpected(changelogs.error()));
    if (opened) continue;
    if (failure_ || !opened.error().retriable()) co_return opened;
    warn_of_delay(opened.error());
  }
  refresh_at_ = with_.home.now();
  co_return result<void>();
}

result<void> standby_set::open(task_id id, standby& entry, const changelog_map& changelogs, committed_map committed) {
  // The first refresh comes before any record and tells the stream's time.
  auto opened = live_task::open(id, with_, output_, /*committed_time_ms=*/-1);
  if (!opened) {
    if (opened.error().code != state_in_use) failure_ = opened.error();
    return std::unexpected(opened.error());
  }
  std::unique_ptr<live_task> task = *std::move(opened);
  for (const auto& [name, store] : task->logged_stores()) {
    if (!store.is_input) continue;
    // Without a commit, the table is empty.
    const offset begin(changelogs.at(store.changelog).begin);
    offset& limit =
        committed.try_emplace(store.changelog, client::committed_offset{.offset = begin}).first->second.offset;
    limit = std::max(limit, begin);
  }
  const std::int64_t now_ms = with_.home.wall_ms();
  warn_of_lost_starts(with_, *task, changelogs, {});
  MOLDAU_TRY_ASSIGN(const std::optional<std::string> stale,
                    plan_restore(*task, changelogs, committed, now_ms, with_.options.state_age_max_ms));
  if (stale) {
    task.reset();
    return rebuild(id, entry, *stale);
  }
  entry.stores.clear();
  for (const auto& [name, store] : task->logged_stores()) {
    entry.stores[name] = {.tombstone_retention_ms = changelogs.at(store.changelog).tombstone_retention_ms,
                          .sampled_end = store.restore_end,
                          .sampled_ms = store.checkpoint.in_sync_ms};
  }
  entry.task = std::move(task);
  entry.refreshed_at = with_.home.now();
  apply_commits(entry, committed);
  ++version_;
  return {};
}

void standby_set::close(task_id id, standby& entry) {
  if (entry.task) {
    entry.task->save_stores();
    with_.held->set_offset_sum(id, entry.task->saved_offset_sum());
    entry.task.reset();
    ++version_;
  }
  entry.has_reported = false;
  if (std::exchange(entry.is_claimed, false)) with_.held->release_standby(id, with_.home.now());
}

result<void> standby_set::rebuild(task_id id, standby& entry, std::string_view why) {
  MOLDAU_ASSERT(entry.is_claimed);
  with_.warn("{}: the standby of task {} is restored from the beginning of its changelogs", why, to_string(id));
  if (entry.task) ++version_;
  entry.task.reset();
  entry.has_reported = false;
  entry.open_at = with_.home.now() + std::chrono::milliseconds(with_.options.client.retry_backoff_max_ms);
  with_.held->remove(id);
  result<void> wiped = with_.storage.wipe(id);
  if (!wiped && wiped.error().code != state_in_use) failure_ = wiped.error();
  return wiped;
}

result<void> standby_set::check_failures() {
  for (auto& [id, entry] : standbys_) {
    if (!entry.task || !entry.task->failure()) continue;
    const error why = *entry.task->failure();
    if (!entry.task->is_damaged()) {
      failure_ = error{why.code, fmt::format("the standby of task {} failed: {}", to_string(id), why.message)};
      return status();
    }
    MOLDAU_TRY(rebuild(id, entry, why.message));
  }
  return {};
}

void standby_set::save_if_due() {
  std::size_t unsaved_bytes = 0;
  for (const auto& [id, entry] : standbys_) unsaved_bytes += entry.task ? entry.task->uncommitted_bytes() : 0;
  // The active tasks may fill three quarters of the thread's cache, so standbys keep to the rest.
  const std::size_t bytes_max = std::min(with_.caches->uncommitted_bytes_max() / 3, standby_unsaved_bytes_max);
  if (unsaved_bytes <= bytes_max && with_.home.now() < save_at_) return;
  save_at_ = with_.home.now() + standby_save_interval;
  for (const auto& [id, entry] : standbys_) {
    if (entry.task && entry.task->offset_sum() != entry.task->saved_offset_sum()) entry.task->save_stores();
  }
}

std::optional<std::int64_t> standby_set::lag_of(const standby& entry) const {
  if (!entry.task || with_.home.now() - entry.refreshed_at > standby_lag_lifetime) return std::nullopt;
  std::int64_t sum = 0;
  for (const auto& [name, store] : entry.task->logged_stores()) {
    sum += std::max<std::int64_t>(store.restore_end - store.checkpoint.position, 0);
  }
  return sum;
}

copy_progress standby_set::progress_of(const standby& entry) const {
  if (!entry.task) return copy_progress::closed;
  const std::optional<std::int64_t> lag = lag_of(entry);
  const bool has_caught_up = entry.has_reported || (lag && *lag <= with_.options.acceptable_recovery_lag);
  return has_caught_up ? copy_progress::caught_up : copy_progress::behind;
}

void standby_set::publish(bool has_changed) {
  std::map<task_id, copy_progress> progress;
  for (const auto& [id, entry] : standbys_) {
    if (!entry.task) continue;
    progress[id] = progress_of(entry);
    if (progress[id] == copy_progress::caught_up) entry.task->end_bulk_restore();
    with_.held->set_offset_sum(id, entry.task->offset_sum());
  }
  if (progress != published_progress_) {
    published_progress_ = progress;
    group_.set_progress(std::move(progress));
  } else if (!has_changed && with_.home.now() < publish_at_) {
    return;
  }
  publish_at_ = with_.home.now() + standby_refresh_interval;
  std::map<task_id, standby_metrics> shown;
  for (const auto& [id, entry] : standbys_) {
    // The active task hasn't left this instance yet.
    if (!entry.task && with_.held->is_claimed(id)) continue;
    standby_metrics& out = shown[id];
    out = {.id = to_string(id),
           .thread = with_.number,
           .is_warmup = entry.assigned.role != copy_role::standby,
           .lag = lag_of(entry)};
    if (entry.task) out.stores = entry.task->metrics().stores;
  }
  with_.board.set_standbys(with_.number, std::move(shown));
}

void standby_set::warn_of_delay(const error& why) {
  if (with_.home.now() < warn_at_) return;
  warn_at_ = with_.home.now() + standby_warning_interval;
  with_.warn("standbys can't follow their changelogs at the moment: {}", why.message);
}

}  // namespace moldau::streams
