#include <algorithm>
#include <utility>

#include "client/consumer/consumer_impl.hpp"

namespace moldau::client {

rt::task<void> consumer::impl::commit_at_close() {
  const auto self = shared_from_this();
  // The application's own commits go first: a member that has left can't commit.
  co_await committer_.await_idle();
  result<void> done;
  committed_offsets of_existing_topics = committer_.used_positions();
  const auto is_deleted = [&](const auto& entry) {
    return assigned_.at(entry.first).is_topic_refused || cluster_->view().topic(entry.first.topic) == nullptr;
  };
  const std::size_t deleted = std::erase_if(of_existing_topics, is_deleted);
  time_seeks seeks = committer_.pending_seeks();
  std::erase_if(seeks, is_deleted);
  if (committer_.has_uncommitted_positions()) done = co_await committer_.commit(committer_.used_positions(), {}, seeks);
  // The coordinator confirms a deletion. A position in a deleted topic is no loss, but its error may hide another.
  if (deleted > 0 && !done && done.error().code == errc::unknown_topic_or_partition) {
    done = co_await committer_.commit(std::move(of_existing_topics), {}, std::move(seeks));
  }
  last_commit_ = std::move(done);
  closing_news_.notify_all();
}

/// Retries through a change of the coordinator, and leaves a fifth of the time for the listener. Returns whether the
/// coordinator is worth another request.
rt::task<bool> consumer::impl::await_last_commits(rt::time_point deadline) {
  const auto began = runtime_.world().now();
  const auto until = deadline - (deadline - began) / 5;
  const auto timer = runtime_.world().post_at(until, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->closing_news_.notify_all();
  });
  running_.spawn(commit_at_close());
  while (!last_commit_ && runtime_.world().now() < until) co_await closing_news_.wait();
  const auto now = runtime_.world().now();
  if (const auto halfway = now + (deadline - now) / 2; halfway > *attending_until_) attend(halfway);
  if (last_commit_ && *last_commit_) co_return true;
  const error why = last_commit_
                        ? last_commit_->error()
                        : error{errc::timed_out, "the time for closing is over" + cluster_->last_error_since(began)};
  close_failure_ = error{why.code, "the consumer was closed, but its last commit failed: " + why.message};
  cluster_->log(log_severity::warn, close_failure_->message);
  co_return last_commit_.has_value();
}

/// Renews offsets that haven't changed, so that their retention starts now. A failure loses no progress.
rt::task<void> consumer::impl::renew_at_close(rt::time_point deadline) {
  const auto now = runtime_.world().now();
  if (!co_await cluster_->coordinator(*options_.group_id)) co_return;
  const promise<void> abandoned(nullptr, when_abandoned::leave);
  running_.spawn(committer_.auto_commit(committer_.due_positions(), abandoned.token()));
  static_cast<void>(co_await committer_.await_commits_of(held(), now + (deadline - now) / 5));
  abandoned.set({});
}

/// Commits, gives the partitions up and leaves the group. Only the commit is retried until the deadline.
rt::task<void> consumer::impl::say_goodbye(close_options how, rt::time_point deadline) {
  bool is_reachable = true;
  if (!committer_.is_idle() || committer_.has_uncommitted_positions()) {
    is_reachable = co_await await_last_commits(deadline);
  } else if (committer_.may_auto_commit() && !committer_.due_positions().empty()) {
    co_await renew_at_close(deadline);
  }
  if (is_subscribed()) {
    const auto group = current_group();
    if (group->session->is_lost()) lose_all();
    if (group->has_lost_uncommitted && !close_failure_) {
      close_failure_ = error{errc::unknown_member_id,
                             "the consumer was closed, but it had lost its partitions before it could commit: the "
                             "records since its last commit will be read again"};
    }
    co_await hand_over(held());
    stop_session();
    // In a consumer group, a static member that stays has to release its instance id for its successor.
    if (is_reachable && (how.stay != group_stay::remain || (uses_consumer_protocol() && options_.instance_id))) {
      co_await group->session->leave("the consumer is being closed", how.stay == group_stay::leave);
    }
  }
  co_await fetcher_.end_sessions();
}

rt::task<result<void>> consumer::impl::close(close_options how, bool tells) {
  const auto self = shared_from_this();
  const std::int64_t within_ms = how.within.count() > 0 ? how.within.count() : options_.close_timeout_ms;
  const auto began = runtime_.world().now();
  const auto deadline = after_ms(within_ms);
  const auto timer = runtime_.world().post_at(deadline, [weak = weak_from_this()] {
    const auto me = weak.lock();
    if (!me) return;
    // Whatever still waits for a broker fails now.
    me->stop_session();
    me->cluster_->close();
    me->advance_to(lifecycle::disconnected);
    me->stop_telling();
    me->closing_news_.notify_all();
  });
  if (!tells) stop_telling();
  const bool was_open = !is_closing();
  advance_to(lifecycle::closing);
  fetcher_.stop();
  buffer_.stop();
  // The rest of the time is for leaving the group.
  if (was_open && is_subscribed()) subscribed()->leave_by = deadline - (deadline - began) / 10;
  // A round would call the assignor, which may refer to the same objects as the listener.
  if (!tells) stop_session();
  if (was_open) {
    // A listener has half of the time: one that can't run, since this call blocks its loop, mustn't keep the group
    // waiting.
    attend(after_ms(within_ms / 2));
    news_.notify_all();
    poll_news_.notify_all();
    watch_news_.notify_all();
    closing_news_.notify_all();
    retry_timer_.reset();
    poll_timer_.reset();
    loop_timer_.reset();
    // Beside this call: whatever the application keeps waiting, the deadline holds.
    rt::spawn(end(how, deadline));
  }
  while (lifecycle_ != lifecycle::ended && runtime_.world().now() < deadline) co_await closing_news_.wait();
  if (close_failure_) co_return std::unexpected(*close_failure_);
  if (lifecycle_ != lifecycle::ended) {
    co_return fail(errc::timed_out, "the consumer was closed, but not everything had ended by the deadline" +
                                        cluster_->last_error_since(began));
  }
  co_return result<void>();
}

rt::task<void> consumer::impl::end(close_options how, rt::time_point deadline) {
  const auto self = shared_from_this();
  co_await say_goodbye(how, deadline);
  while (is_telling() && runtime_.world().now() < *attending_until_) {
    wake_polls_at(*attending_until_);
    co_await news_.wait();
  }
  while (!stop_telling()) co_await news_.wait();
  cluster_->close();
  advance_to(lifecycle::disconnected);
  closing_news_.notify_all();
  if (const auto session = current_session()) co_await session->stopped();
  if (running_.running() > 0) co_await running_.drained();
  advance_to(lifecycle::ended);
  closing_news_.notify_all();
}

}  // namespace moldau::client
