#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/task/failures.hpp"
#include "streams/runtime/thread/stream_thread.hpp"

/// At least once, a commit has four steps, and each begins only when the one before has succeeded: results, changelogs,
/// the input's offsets, the stores on disk. Results come first because a store may record that one was sent.
///
/// An update of a regrouped table subtracts the old row, so a replay from that same row would subtract it twice. Such
/// updates wait for the commit, and are written directly before the changelogs.
///
/// Exactly once, the first three are one transaction of all the thread's tasks. The stores are saved only between
/// transactions, so they never hold an aborted change. After a failure the tasks reopen them and restore the rest.
namespace moldau::streams {
namespace {

/// Exactly once: a crash or an abort restores the changes of about this long.
constexpr std::chrono::seconds store_save_interval{10};
/// Exactly once: queries wait for a commit, and bring it forward to this long after the last one.
constexpr std::chrono::milliseconds query_commit_interval{100};
/// At least once: the updates of regrouped tables wait at most this long.
constexpr std::chrono::milliseconds regrouped_commit_interval{100};
/// Exactly once: after this long, or so many steps of a large save, the thread processes records again.
constexpr std::chrono::milliseconds save_slice{50};
constexpr int save_steps_max = 8;
/// A save goes on only after a commit, so it brings the next one forward.
constexpr std::chrono::milliseconds saving_commit_interval{10};

bool regroups_table(const application_plan& plan, task_id task) {
  return std::ranges::any_of(
      plan.groups[static_cast<std::size_t>(task.subtopology)].nodes,
      [&](const std::string& node) { return plan.parts().at(node).sink.form == value_form::change; });
}

}  // namespace

std::optional<rt::time_point> stream_thread::pending_output_deadline() const {
  if (!session_->is_safe(with_.home.now())) return std::nullopt;
  if (sender_->holds_regrouped()) return last_regrouped_commit_ + regrouped_commit_interval;
  if (!sender_->is_in_transaction()) return std::nullopt;
  return last_commit_ + std::chrono::milliseconds(with_.options.commit_interval_ms);
}

std::chrono::milliseconds stream_thread::idle_wait() const {
  const std::chrono::milliseconds usual(with_.options.poll_ms);
  if (!unsaved_tasks_.empty()) return std::min(usual, saving_commit_interval);
  const std::optional<rt::time_point> due = pending_output_deadline();
  if (!due) return usual;
  return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(*due - with_.home.now()), std::chrono::milliseconds(0),
                    usual);
}

bool stream_thread::is_commit_due() {
  const rt::time_point now = with_.home.now();
  if (!session_->is_safe(now)) return false;
  bool is_due = now - last_commit_ >= std::chrono::milliseconds(with_.options.commit_interval_ms) ||
                tasks_.uncommitted_bytes() > with_.caches->uncommitted_bytes_max();
  is_due |= sender_->is_transaction_large();
  if (!unsaved_tasks_.empty()) {
    is_due |= now - last_commit_ >= saving_commit_interval;
  } else if (with_.is_exactly_once() &&
             std::chrono::milliseconds(with_.options.commit_interval_ms) < store_save_interval) {
    is_due |= now - last_save_ >= store_save_interval;
  }
  is_due |=
      with_.queries != nullptr && with_.queries->waits_for_commit() && now - last_commit_ >= query_commit_interval;
  for (const task_slot* slot : tasks_.in_state(task_state::running))
    is_due |= slot->task().core().take_commit_request();
  return is_due;
}

rt::task<result<void>> stream_thread::commit(commit_scope scope) {
  if (scope != commit_scope::regrouping_tasks) last_commit_ = with_.home.now();
  // Cached results must not follow the newer ones of an instance that has taken over.
  if (with_.record_caches.used_bytes > 0 && !session_->is_safe(with_.home.now())) {
    if (const result<void> alive = co_await session_->confirm(); !alive) co_return co_await recover(alive.error());
  }
  const auto tasks_in_scope = [&] {
    std::vector<task_slot*> running = tasks_.in_state(task_state::running);
    std::erase_if(running, [&](const task_slot* slot) {
      return scope == commit_scope::regrouping_tasks && !regroups_table(with_.plan, slot->id());
    });
    return running;
  };
  const std::int64_t cached = with_.record_caches.entries;
  const rt::time_point flush_start = with_.home.now();
  for (const task_slot* slot : tasks_in_scope()) slot->task().before_commit();
  with_.record_caches.timer.add_flush(with_.home.now() - flush_start, cached - with_.record_caches.entries);
  MOLDAU_CO_TRY(tasks_.check_failures());
  const std::vector<task_slot*> slots = tasks_in_scope();
  const bool has_news = !sender_->is_idle() || sender_->is_in_transaction() ||
                        std::ranges::any_of(slots, [](const task_slot* slot) { return slot->task().has_news(); });
  if (!has_news) {
    for (const task_slot* slot : slots) {
      if (slot->task().is_caught_up()) tasks_.clear_stall(slot->id(), stalled_step::commit);
      if (scope == commit_scope::all_tasks && session_->is_alive()) slot->task().checkpoint();
    }
    save_stores_if_due();
    co_return tasks_.check_failures();
  }
  for (task_slot* slot : slots) tasks_.advance(*slot, task_state::committing);
  std::vector<bool> has_changed;
  for (const task_slot* slot : slots) has_changed.push_back(slot->task().has_news());
  if (const result<void> committed = co_await write_and_commit(slots); !committed) {
    co_return co_await recover(committed.error());
  }
  ++with_.counts.commits;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    live_task& task = slots[i]->task();
    if (has_changed[i] || task.is_caught_up()) tasks_.clear_stall(task.id(), stalled_step::commit);
    if (scope == commit_scope::all_tasks) {
      task.checkpoint();
    } else if (has_changed[i]) {
      task.mark_committed();
    }
    tasks_.advance(*slots[i], task_state::running);
  }
  save_stores_if_due();
  last_regrouped_commit_ = with_.home.now();
  co_return tasks_.check_failures();
}

void stream_thread::save_stores_if_due() {
  if (!with_.is_exactly_once()) return;
  const bool is_memory_short = tasks_.uncommitted_bytes() > with_.caches->uncommitted_bytes_max();
  const rt::time_point start = with_.home.now();
  const std::vector<task_slot*> slots = tasks_.in_state(task_state::running);
  if (unsaved_tasks_.empty()) {
    if (!is_memory_short && start - last_save_ < store_save_interval) return;
    for (const task_slot* slot : slots) unsaved_tasks_.insert(slot->id());
  }
  int steps = 0;
  for (const task_slot* slot : slots) {
    while (unsaved_tasks_.contains(slot->id())) {
      if (with_.home.now() - start >= save_slice || steps == save_steps_max) return;
      if (slot->task().failure() || slot->task().save_committed()) {
        unsaved_tasks_.erase(slot->id());
      } else {
        ++steps;
      }
    }
  }
  unsaved_tasks_.clear();
  last_save_ = with_.home.now();
}

rt::task<result<void>> stream_thread::write_and_commit(const std::vector<task_slot*>& slots) {
  MOLDAU_CO_TRY(co_await resume_after_slow_step());
  // Offsets of a deleted topic must not be committed for a new one of the same name.
  co_await patterns_->check_own_topics();
  if (!with_.is_exactly_once()) {
    MOLDAU_CO_TRY(co_await sender_->flush());
    MOLDAU_CO_TRY(co_await session_->confirm());
    sender_->release_regrouped();
    MOLDAU_CO_TRY(co_await sender_->flush());
  }
  for (const task_slot* slot : slots) {
    while (!slot->task().send_changes()) MOLDAU_CO_TRY(co_await sender_->catch_up());
  }
  MOLDAU_CO_TRY(co_await sender_->flush());
  MOLDAU_ASSERT(sender_->is_idle());
  // The commit names the ends of the changelogs, which are known only now.
  std::map<topic_partition, client::committed_offset> offsets;
  for (const task_slot* slot : slots) slot->task().add_positions(offsets);
  if (with_.is_exactly_once()) {
    MOLDAU_CO_TRY(co_await commit_transaction(slots, offsets));
  } else if (!offsets.empty()) {
    MOLDAU_CO_TRY(co_await commit_offsets(offsets));
  }
  for (const auto& [partition, position] : offsets) {
    const auto named = with_.plan.inputs.find(partition.topic);
    if (named != with_.plan.inputs.end() && with_.plan.parts().is_internal(named->second.topic)) {
      purgeable_[partition] = position.offset;
    }
  }
  co_return result<void>();
}

/// The group checks this member's generation when it takes the offsets, and that is all that fences a former owner
/// (KIP-447). So every transaction has offsets, and they follow its last record: a new owner then sees all its records
/// below the changelogs' high watermarks, and waits for its end.
rt::task<result<void>> stream_thread::commit_transaction(const std::vector<task_slot*>& slots,
                                                         std::map<topic_partition, client::committed_offset> offsets) {
  // Closing a running task fails the transaction, so the flush has failed if none is left.
  MOLDAU_ASSERT(!slots.empty());
  if (offsets.empty()) slots.front()->task().add_positions(offsets, /*even_unchanged=*/true);
  client::group_offsets position{.offsets = std::move(offsets)};
  MOLDAU_CO_TRY_ASSIGN(position.group, co_await consumer_->group_metadata());
  if (has_lost_tasks() || !position.group.can_commit()) {
    co_return fail(errc::unknown_member_id, "the group went on without this instance");
  }
  if (with_.plan.patterns.empty()) co_return co_await sender_->commit(std::move(position), aborting_.get_token());

  // A deleted topic takes no offsets. Committing the rest would count its records twice if the topic still exists
  // and a broker's metadata was only out of date, so the transaction is given up.
  committing_topics_.clear();
  for (const auto& entry : position.offsets) committing_topics_.insert(entry.first.topic);
  commit_cancel_ = std::stop_source();
  cancel_doomed_commit();
  if (aborting_.stop_requested())
    co_return fail(errc::timed_out, "offsets weren't committed before the deadline of close");
  result<void> committed = fail(errc::timed_out, "");
  if (!commit_cancel_.stop_requested())
    committed = co_await sender_->commit(std::move(position), commit_cancel_.get_token());
  for (const std::string& topic : std::exchange(committing_topics_, {})) {
    if (committed || !patterns_->has_vanished(topic)) continue;
    co_return fail(errc::unknown_topic_or_partition, fmt::format("topic {} has been deleted", topic));
  }
  co_return committed;
}

void stream_thread::cancel_doomed_commit() {
  if (std::ranges::none_of(committing_topics_,
                           [&](const std::string& topic) { return patterns_->has_vanished(topic); }))
    return;
  std::stop_source(commit_cancel_).request_stop();
}

/// A group takes no commits for a moment while it rebalances or its coordinator moves. The changelogs are written by
/// now, so giving up would make what they hold count twice.
rt::task<result<void>> stream_thread::commit_offsets(std::map<topic_partition, client::committed_offset> offsets) {
  const rt::time_point end = with_.home.now() + std::chrono::milliseconds(with_.options.task_timeout_ms);
  while (true) {
    std::erase_if(offsets, [&](const auto& each) { return patterns_->has_vanished(each.first.topic); });
    if (offsets.empty()) co_return result<void>();
    const result<void> committed = co_await consumer_->commit(offsets).stopped_by(aborting_.get_token());
    if (committed) co_return committed;
    if (aborting_.stop_requested()) {
      co_return fail(errc::timed_out, "offsets weren't committed before the deadline of close");
    }
    const error& why = committed.error();
    if (why.code == errc::unknown_topic_or_partition) co_await patterns_->check_own_topics();
    if ((why.code != errc::rebalance_in_progress && !why.retriable()) || with_.home.now() >= end) {
      co_return fail(why.code, "offsets can't be committed: " + why.message);
    }
    co_await with_.home.sleep_for(std::chrono::milliseconds(with_.options.client.retry_backoff_ms));
  }
}

rt::task<result<void>> stream_thread::commit_loss_of(topic_partition changelog) {
  std::string store;
  std::vector<topic_partition> inputs;
  for (const task_slot* slot : tasks_.all()) {
    if (slot->id().partition != changelog.partition.value()) continue;
    for (const store_spec* each : with_.plan.stores_of(slot->id())) {
      if (with_.plan.changelog_of(*each) != changelog.topic) continue;
      store = each->name;
      for (const auto& entry : slot->partitions) inputs.push_back(entry.first);
    }
  }
  if (inputs.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(auto offsets,
                       co_await consumer_->committed(std::move(inputs)).stopped_by(aborting_.get_token()));
  for (auto& [partition, commit] : offsets) {
    task_commit changed = read_commit(with_.plan.parts(), partition.topic, commit.metadata);
    changed.program.add(store).has_lost_changelog = true;
    commit.metadata = write_commit(changed).text;
  }
  co_return co_await commit_offsets(std::move(offsets));
}

rt::task<result<void>> stream_thread::recover(error why) {
  co_await sender_->discard();
  if (const std::optional<topic_partition> lost = sender_->lost_changelog()) {
    if (const result<void> noted = co_await commit_loss_of(*lost); !noted) {
      with_.warn("the next start may not notice that {} has lost rows: {}", lost->topic, noted.error().message);
    }
    co_return fail(
        errc::offset_out_of_range,
        fmt::format("{0}. Stop all instances. Then `moldau streams reset {1} --execute` starts over, and `moldau group "
                    "reset {1} --to +0 --accept-state-loss --execute` accepts the loss. If the topic was deleted, "
                    "first delete it again, because the brokers have re-created it with their default settings",
                    why.message, with_.plan.application_id));
  }
  const bool is_group_change = is_about_the_group(why.code);
  const bool may_succeed =
      why.retriable() || is_group_change || (with_.is_exactly_once() && is_about_the_transaction(why.code));
  // Exactly once, the next owners repeat an aborted transaction without any duplicate. So the close hasn't failed.
  const bool is_left_to_next_owners = with_.is_exactly_once() && is_group_change;
  if ((stopping_.stop_requested() && !is_left_to_next_owners) || !may_succeed)
    co_return std::unexpected(std::move(why));
  with_.warn("tasks resume at their last commit: {}", why.message);
  // It isn't known whose records were discarded.
  for (task_slot* slot : tasks_.all()) {
    if (slot->state() != task_state::running && slot->state() != task_state::committing) continue;
    if (!is_group_change) MOLDAU_CO_TRY(tasks_.note_stall(slot->id(), stalled_step::commit, why));
    tasks_.restart(*slot);
  }
  co_return result<void>();
}

}  // namespace moldau::streams
