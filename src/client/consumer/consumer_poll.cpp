#include <algorithm>
#include <utility>

#include "client/consumer/consumer_impl.hpp"
#include "client/consumer/exit_watch.hpp"

namespace moldau::client {

unread_records unread_of(const polled& what) {
  unread_records out;
  for (const record_batch& batch : what.batches) {
    if (batch.size() > 0) out.push_back({batch, 0});
  }
  return out;
}

namespace {

/// The position before the first unread record.
log_position place_of(const unread_batch& what, const consumed_partition& state) {
  const auto records = what.in.records();
  std::optional<leader_epoch> epoch;
  if (what.first > 0) epoch = records[what.first - 1].leader_epoch;
  return state.before(records[what.first].offset, epoch);
}

const void* calling_thread() {
  thread_local char mark = 0;
  return &mark;
}

error nothing_to_poll() {
  return {errc::invalid_argument, "there is nothing to poll: subscribe to topics or assign partitions first"};
}

}  // namespace

/// Where it was read from, if it is still there: a partition that went and came back goes on from the group's commit.
consumed_partition* consumer::impl::origin_of(const record_batch& batch) {
  const auto found = assigned_.find(partition_key(batch.topic(), batch.partition()));
  return found == assigned_.end() || &found->second.of().topic != &batch.topic() ? nullptr : &found->second;
}

void consumer::impl::rewind(const unread_records& unread) {
  for (const unread_batch& each : unread) {
    consumed_partition* const state = origin_of(each.in);
    if (state == nullptr || !state->has_position()) continue;
    const log_position at = place_of(each, *state);
    if (at.offset < state->position().offset) state->rewind(at, next_round_++);
  }
}

void consumer::impl::note_seen(std::optional<unread_records> unread) {
  if (unseen_.empty() || (is_loop_reading_ && !unread)) return;
  if (!unread) unread.emplace();
  if (last_poll_) {
    last_poll_->if_untaken([&](const result<polled>& value) {
      if (value) std::ranges::move(unread_of(*value), std::back_inserter(*unread));
    });
  }
  mark_seen_except(*unread);
}

bool consumer::impl::is_loop_thread() const {
  return loop_thread_ == calling_thread();
}

void consumer::impl::mark_seen_except(const unread_records& unread) {
  for (const auto& name : unseen_) {
    const auto at = assigned_.find(*name);
    if (at == assigned_.end()) continue;
    if (unread.empty()) {
      at->second.forget_batches();
    } else {
      at->second.mark_seen();
    }
  }
  if (unread.empty()) unseen_.clear();
  for (const unread_batch& each : unread) {
    consumed_partition* const state = origin_of(each.in);
    if (state != nullptr && state->has_unseen_batches()) state->mark_unseen(place_of(each, *state));
  }
}

/// What a poll has brought and nobody has taken comes again.
void consumer::impl::take_back(result<polled> what) {
  if (!what) {
    if (what.error().code == errc::cancelled) {
      woken_ = true;
    } else if (is_subscribed() && subscribed()->failure) {
      subscribed()->is_failure_told = false;
    } else if (!failure_) {
      failure_ = std::move(what).error();
      // It was due already, so no record comes before it.
      failed_before_part_ = 0;
    }
    return;
  }
  rewind(unread_of(*what));
  for (topic_partition& end : what->ends) buffer_.repeat_end(std::move(end));
}

/// Begins a call that goes on from what the application has seen: `unread` by its loop, and of the last poll nothing if
/// it hasn't taken what that brought.
void consumer::impl::take_back(const unread_records& unread) {
  if (const auto last = std::exchange(last_poll_, std::nullopt)) {
    std::optional<result<polled>> left;
    last->if_untaken([&](result<polled>& value) { left = std::exchange(value, polled()); });
    if (left) take_back(*std::move(left));
  }
  rewind(unread);
  mark_seen_except({});
  is_loop_reading_ = false;
}

void consumer::impl::rewind_interrupted(const interruption& what) {
  if (!options_.auto_commit) return;
  const auto rewind_to = [this](const topic_partition& partition, log_position to) {
    if (const auto own = commits_since_poll_.find(partition);
        own != commits_since_poll_.end() && own->second.offset > to.offset) {
      to = {own->second.offset, own->second.leader_epoch};
    }
    const auto at = assigned_.find(partition);
    if (at == assigned_.end() || !at->second.has_position() || at->second.position().offset <= to.offset) return;
    at->second.rewind(to, next_round_++);
  };
  if (what.loop_record) rewind_to(what.loop_record->first, {.offset = what.loop_record->second});
  const bool is_abandoned = what.is_exiting && buffer_.bodies().batches_held > 0;
  if (!what.is_unwinding && !is_abandoned && !buffer_.bodies().is_interrupted) return;
  for (const auto& [partition, start] : poll_starts_) rewind_to(*partition, start);
}

async<polled> consumer::impl::begin_poll(std::chrono::milliseconds timeout, unread_records unread, poll_use use) {
  watch_for_exit();
  if (use == poll_use::loop) loop_thread_ = calling_thread();
  auto to = runtime_.make_promise_after_listener<polled>(this);
  auto out = to.get_async();
  if (runtime_.is_copy()) {
    to.set(fail(errc::closed, runtime::copy_refusal));
    return out;
  }
  {
    const std::lock_guard held(asking_);
    asked_polls_.push_back({.to = std::move(to), .timeout = timeout, .use = use, .unread = std::move(unread)});
  }
  // Small enough to be posted without an allocation, of which a poll should have few.
  runtime_.world().post([self = shared_from_this()] { self->begin_asked_poll(); });
  return out;
}

void consumer::impl::begin_asked_poll() {
  std::unique_lock held(asking_);
  asked_poll next = std::move(asked_polls_.front());
  asked_polls_.erase(asked_polls_.begin());
  held.unlock();
  take_wakeup();
  take_back(next.unread);
  rt::spawn(poll(std::move(next.to), next.timeout, next.use));
}

rt::task<void> consumer::impl::poll(promise<polled> to, std::chrono::milliseconds timeout, poll_use use) {
  const auto self = shared_from_this();
  if (std::holds_alternative<std::monostate>(subscription_) && !is_closing()) {
    to.set(std::unexpected(nothing_to_poll()));
    co_return;
  }
  poll_call mine{.to = std::move(to), .until = after_ms(timeout.count()), .use = use};
  poll_ = &mine;
  committer_.on_poll();
  poll_size_.on_next_poll(runtime_.world().now());
  poll_starts_.clear();
  commits_since_poll_.clear();
  buffer_.bodies().is_interrupted = false;
  // One that still waits ends: its caller doesn't.
  news_.notify_all();
  // What was polled before is done with: it may be committed, and given up.
  report_poll(mine.until);
  tell_next();
  poll_news_.notify_all();
  result<polled> got = co_await wait_for_records(mine);
  if (poll_ == &mine) {
    poll_ = nullptr;
    on_poll_returned(got, use);
    report_poll(runtime_.world().now());
  }
  pump();
  if (mine.to.offer(got)) {
    last_poll_ = std::move(mine.to);
  } else {
    take_back(std::move(got));
    pump();
  }
}

/// Tells the session that the application polls until that time.
void consumer::impl::report_poll(rt::time_point until) {
  group_subscription* const group = subscribed();
  if (group == nullptr) return;
  group->is_in_use = true;
  group->session->on_poll(until);
}

void consumer::impl::on_poll_returned(const result<polled>& got, poll_use use) {
  needs_poll_ = false;
  loop_timer_.reset();
  const std::size_t records = got ? got->records() : 0;
  poll_size_.on_records_returned(records, runtime_.world().now());
  if (use != poll_use::loop) return;
  poll_starts_.clear();
  is_loop_reading_ = records > 0;
  if (!is_subscribed() || records < 2) return;
  loop_timer_ = runtime_.world().post_at(after_ms(options_.max_poll_interval_ms / 3), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->needs_poll_ = true;
  });
}

std::size_t consumer::impl::poll_records_max() const {
  if (options_.poll_records_max != 0) return options_.poll_records_max;
  // Without a group there is no deadline to miss, and nothing to commit.
  return options_.group_id ? poll_size_.limit() : SIZE_MAX;
}

rt::task<result<polled>> consumer::impl::wait_for_records(poll_call& call) {
  polled out;
  while (true) {
    if (is_closing()) co_return std::unexpected(closed_error());
    if (poll_ != &call) co_return out;
    // A listener has unsubscribed, and the loop would wait for ever.
    if (call.use == poll_use::loop && has_nothing_to_read()) co_return std::unexpected(nothing_to_poll());
    // Others read these by now, whatever the group's session is busy with.
    if (is_subscribed() && subscribed()->session->is_lost() && !assigned_.empty()) lose_all();
    const auto now = runtime_.world().now();
    const bool is_over = now >= call.until;
    if (committer_.is_auto_commit_due(now)) running_.spawn(auto_commit());
    const bool is_listener_at_work = telling_ && telling_->begun;
    if (call.use == poll_use::loop && !is_listener_at_work && std::exchange(woken_, false)) {
      co_return fail(errc::cancelled, "the loop was woken up");
    }
    if (is_telling()) {
      // Nothing comes from partitions that the application doesn't know of. A listener that hasn't been reached by now
      // may have to wait for this very call.
      if (!is_listener_at_work && (is_over || std::exchange(woken_, false))) co_return out;
    } else {
      if (listener_failure_) co_return std::unexpected(*std::exchange(listener_failure_, std::nullopt));
      if (auto why = group_error()) co_return std::unexpected(*std::move(why));
      // A failure comes after the records that were fetched before it, but doesn't wait for later ones.
      if (failure_ && !buffer_.has_readable_before(failed_before_part_))
        co_return std::unexpected(*std::exchange(failure_, std::nullopt));
      if (has_resets_) apply_resets();
      const std::size_t before = buffer_.bytes();
      // Another member may own the partitions once the session has expired.
      if (!is_subscribed() || subscribed()->session->is_alive(now))
        MOLDAU_CO_TRY(buffer_.give(out, poll_records_max()));
      // Some records are nothing for a reader: those of aborted transactions, or from before a seek.
      bool was_in_vain = out.empty() && buffer_.bytes() < before;
      if (!options_.interceptors.empty() && !out.batches.empty()) {
        intercept(out);
        // They may have taken all of it.
        was_in_vain = out.empty();
      }
      if (was_in_vain) {
        // There may be more, and there is room now. Nobody else asks for it while this poll waits.
        pump();
        continue;
      }
      if (!out.empty() || std::exchange(woken_, false)) co_return out;
      if (is_over) co_return out;
    }
    if (!std::exchange(call.is_watched, true)) {
      if (!tell_of_cancelling_) {
        tell_of_cancelling_ =
            std::make_shared<const std::function<void()>>([home = runtime_.way_home(), weak = weak_from_this()] {
              home([weak] {
                if (const auto self = weak.lock()) self->end_cancelled_poll();
              });
            });
      }
      call.to.on_cancel([tell = tell_of_cancelling_] { (*tell)(); });
      if (call.to.token().is_cancelled()) co_return out;
    }
    if (!is_over) {
      auto at = call.until;
      if (committer_.may_auto_commit()) {
        at = std::min(at, std::max(committer_.next_auto_commit(), now + std::chrono::seconds(1)));
      }
      // A member that is to join anew may have to wait until its last calls have ended.
      if (is_subscribed() && subscribed()->failure) at = std::min(at, after_ms(options_.client.retry_backoff_max_ms));
      wake_polls_at(at);
    }
    co_await news_.wait();
  }
}

/// Nobody waits for it any more.
void consumer::impl::end_cancelled_poll() {
  if (poll_ == nullptr || !poll_->to.token().is_cancelled()) return;
  poll_ = nullptr;
  report_poll(runtime_.world().now());
  news_.notify_all();
}

void consumer::impl::prepare_wakeups() {
  if (!runtime_.is_real()) return;
  post_wakeup_ = make_signal_safe_post(runtime_.world(), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->take_wakeup();
  });
}

void consumer::impl::wakeup() {
  if (runtime_.is_copy()) return;
  // The client's own thread runs no signal handlers.
  if (post_wakeup_ && runtime_.may_block()) {
    if (!is_wakeup_asked_.exchange(true)) post_wakeup_();
  } else {
    runtime_.world().post([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->on_wakeup();
    });
  }
  // Last, so that the poll which it causes finds the wakeup.
  needs_poll_ = true;
}

/// Also called before a poll or a change of the subscription, which could otherwise overtake an earlier wakeup.
void consumer::impl::take_wakeup() {
  if (is_wakeup_asked_.exchange(false)) on_wakeup();
}

void consumer::impl::on_wakeup() {
  woken_ = true;
  // Again, since a poll may have returned in between.
  needs_poll_ = true;
  news_.notify_all();
}

}  // namespace moldau::client
