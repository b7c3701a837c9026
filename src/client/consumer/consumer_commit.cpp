#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/offset_calls.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/default_log.hpp"
#include "wire/protocol/fetch_request.hpp"
#include "wire/protocol/fetch_response.hpp"

namespace moldau::client {

bool consumer::impl::may_auto_commit() const {
  if (!options_.auto_commit || !options_.group_id || assigned_.empty()) return false;
  return !session_ || (session_->who().generation >= 0 && !session_->is_lost());
}

committed_offsets consumer::impl::positions_to_commit() const {
  committed_offsets out;
  for (const auto& [partition, state] : assigned_) {
    if (!state.has_position()) continue;
    out[partition] = {.offset = state.position().offset, .leader_epoch = state.position().epoch, .metadata = {}};
  }
  return out;
}

/// The ids of the topics that these offsets were read from. A position that the application has set may be meant for a
/// newer topic than the metadata shows.
std::map<std::string, topic_id> consumer::impl::topic_ids_of(const committed_offsets& offsets) const {
  std::map<std::string, topic_id> out;
  for (const auto& [partition, at] : offsets) {
    const auto found = assigned_.find(partition);
    if (found == assigned_.end() || found->second.topic().is_zero()) continue;
    if (is_subscribed() || found->second.has_fetched) out.try_emplace(partition.topic, found->second.topic());
  }
  return out;
}

rt::task<void> consumer::impl::auto_commit() {
  auto_committing_ = true;
  next_auto_commit_ = after_ms(options_.auto_commit_interval_ms);
  committed_offsets offsets = positions_to_commit();
  // A group without members forgets in `offsets.retention.minutes` what isn't committed again; any other keeps it.
  if (session_) {
    std::erase_if(offsets,
                  [&](const auto& entry) { return assigned_.at(entry.first).committed == entry.second.offset; });
  }
  if (const auto done = co_await commit(std::move(offsets)); !done) {
    cluster_->world().log().named("client").warn("positions weren't committed: {}", done.error().message);
    log_by_default(*cluster_, "positions weren't committed: " + done.error().message, true);
  }
  auto_committing_ = false;
}

committed_offsets consumer::impl::positions_seen(unread_records unread) {
  if (last_poll_) {
    last_poll_->if_untaken([&](const result<polled>& value) {
      if (value) std::ranges::move(unread_of(*value), std::back_inserter(unread));
    });
  }
  committed_offsets offsets = positions_to_commit();
  for (const unread_batch& each : unread) {
    const consumed_partition* const state = origin_of(each.in);
    const auto found = state == nullptr ? offsets.end() : offsets.find(state->of());
    committed_offset at = place_of(each);
    if (found != offsets.end() && found->second.offset > at.offset) found->second = std::move(at);
  }
  return offsets;
}

rt::task<result<void>> consumer::impl::commit_positions(unread_records unread, call_token call) {
  co_return co_await commit_for_application(positions_seen(std::move(unread)), std::move(call));
}

rt::task<result<void>> consumer::impl::commit_for_application(committed_offsets offsets, call_token call) {
  MOLDAU_CO_TRY(check_not_reserved());
  MOLDAU_CO_TRY(check_listener_may_commit());
  if (options_.auto_commit) {
    for (const auto& [partition, at] : offsets) commits_since_poll_.insert_or_assign(partition, at);
  }
  co_return co_await commit(std::move(offsets), std::move(call));
}

result<void> consumer::impl::check_listener_may_commit() const {
  if (!telling_ || !telling_->begun) return {};
  const bool is_too_late = telling_->what == group_news::kind::gone && revoked_.empty();
  if (telling_->what != group_news::kind::lost && !is_too_late) return {};
  return fail(errc::unknown_member_id,
              "the partitions that the listener is told of may have another owner already: nothing was committed");
}

rt::task<result<group_offsets>> consumer::impl::positions(unread_records unread) {
  MOLDAU_CO_TRY(check_listener_may_commit());
  committed_offsets offsets = positions_seen(std::move(unread));
  MOLDAU_CO_TRY_ASSIGN(client::group_metadata who, committer(!offsets.empty()));
  group_offsets out{.group = std::move(who), .offsets = std::move(offsets)};
  co_return out;
}

result<client::group_metadata> consumer::impl::committer(bool has_offsets) const {
  if (closed_) return std::unexpected(closed_error());
  if (!options_.group_id) return fail(errc::invalid_argument, "committing needs a group.id");
  if (!session_) return client::group_metadata{.group_id = *options_.group_id};
  // What it was given went with its membership, so that there may be nothing left to commit.
  if (session_->is_lost()) {
    return fail(errc::unknown_member_id,
                "the group has given this consumer's partitions to others: what it read since its last commit "
                "isn't committed");
  }
  client::group_metadata who = session_->metadata();
  if (who.generation < 0 && has_offsets) {
    return fail(errc::unknown_member_id,
                "this consumer isn't a member of its group at the moment: commit again once it is");
  }
  return who;
}

rt::task<result<outcomes<topic_partition>>> consumer::impl::send_commit(client::group_metadata who, std::uint64_t drops,
                                                                        const committed_offsets& offsets,
                                                                        const std::map<std::string, topic_id>& ids,
                                                                        call_token call) {
  const auto session = session_;
  while (true) {
    auto done = co_await commit_offsets(cluster_, who, offsets, call, ids);
    const auto outcome = done ? first_failure(*done) : result<void>();
    if (outcome || outcome.error().code != errc::stale_member_epoch || !session) co_return done;
    // A heartbeat has raised the epoch since the commit began.
    if (session->metadata().generation == who.generation) co_await session->await_member_epoch();
    const client::group_metadata now = session->metadata();
    const bool has_kept_all =
        drops == drops_ && now.memberships_lost == who.memberships_lost &&
        std::ranges::all_of(offsets, [&](const auto& one) { return assigned_.contains(one.first); });
    if (!has_kept_all || now.generation <= who.generation) co_return done;
    who = now;
  }
}

/// One after the other: one that has to be tried again mustn't come behind a later one and set the group back.
rt::task<result<void>> consumer::impl::commit(committed_offsets offsets, call_token call) {
  const auto self = shared_from_this();
  MOLDAU_CO_TRY_ASSIGN(const client::group_metadata who, committer(!offsets.empty()));
  const auto session = session_;
  const group_membership::identity member = session ? session->who() : group_membership::identity();
  const std::uint64_t drops = drops_;
  if (offsets.empty()) co_return result<void>();
  ++commits_begun_;
  // Before any wait, during which the topic may be re-created.
  const std::map<std::string, topic_id> ids = topic_ids_of(offsets);
  const auto began = runtime_.world().now();
  const auto until = after_ms(options_.client.api_timeout_ms);
  while (committing_) {
    co_await commit_news_.wait();
    // While none is taken, each of those before it may need all the time that a call has.
    if (runtime_.world().now() >= until) {
      co_return fail(errc::timed_out,
                     "the commit timed out while it waited for earlier ones" + cluster_->last_error_since(began));
    }
  }
  if (call.is_cancelled()) co_return fail(errc::cancelled, "the commit was cancelled while it waited for earlier ones");
  committing_ = true;
  const auto done = co_await send_commit(who, drops, offsets, ids, std::move(call));
  committing_ = false;
  result<void> outcome = done ? first_failure(*done) : result<void>(std::unexpected(done.error()));
  if (done) {
    committed_offsets taken;
    for (const auto& [partition, each] : *done) {
      if (!each && each.error().code == errc::unknown_topic_or_partition && ids.contains(partition.topic)) {
        // No fetch reports this for a paused partition.
        const auto at = assigned_.find(partition);
        if (at != assigned_.end() && at->second.topic() == ids.at(partition.topic)) at->second.is_topic_refused = true;
        cluster_->view().forget(partition.topic);
        if (!closing_) run_at(after_ms(0));
      }
      const auto asked = offsets.find(partition);
      // An answer may name what nobody asked for.
      if (!each || asked == offsets.end()) continue;
      taken.insert(*asked);
      if (const auto at = assigned_.find(partition); at != assigned_.end()) at->second.committed = asked->second.offset;
    }
    tell_committed(taken);
    if (!outcome && session) session->on_commit_refused(outcome.error().code, member);
    const errc code = outcome ? errc::none : outcome.error().code;
    if ((code == errc::illegal_generation || code == errc::stale_member_epoch) && session && !session->is_lost()) {
      outcome = fail(
          errc::rebalance_in_progress,
          "the group was rebalanced in the meantime: commit again for the partitions that this consumer still has");
    }
    if (!outcome && outcome.error().code == errc::fenced_instance_id && session && session == session_ &&
        session->who() == member) {
      // The next heartbeat would say the same; another reads these partitions already.
      failed(outcome.error());
    }
  }
  commit_news_.notify_all();
  co_return outcome;
}

rt::task<result<committed_offsets>> consumer::impl::committed(std::vector<topic_partition> partitions,
                                                              call_token call) {
  const auto self = shared_from_this();
  if (closing_) co_return fail(errc::closed, "the consumer has been closed");
  if (!options_.group_id) co_return fail(errc::invalid_argument, "commits belong to a group: set group.id");
  co_return co_await fetch_committed(cluster_, *options_.group_id, std::move(partitions), true, std::move(call));
}

/// Tells brokers that their fetch sessions aren't needed any more. They find out by themselves too, only later.
rt::task<void> consumer::impl::end_fetch_sessions() {
  constexpr std::int64_t timeout_ms = 1'000;
  for (auto& [id, broker] : brokers_) {
    if (broker.busy || !broker.session.is_open() || !cluster_->is_reachable(id)) continue;
    wire::protocol::fetch_request request{.max_wait_ms = 0, .min_bytes = 0, .max_bytes = 0};
    broker.session.end(request);
    const auto to = co_await cluster_->broker(id, link_use::fetch);
    if (to) {
      static_cast<void>(co_await (*to)->call<wire::protocol::fetch_response>(
          std::move(request), {.timeout_ms = timeout_ms, .version_max = fetch_version_max}));
    }
  }
}

bool consumer::impl::has_uncommitted_positions() const {
  return may_auto_commit() && std::ranges::any_of(assigned_, [](const auto& entry) {
           return entry.second.has_position() && entry.second.position().offset != entry.second.committed;
         });
}

rt::task<void> consumer::impl::commit_at_close() {
  const auto self = shared_from_this();
  // The application's own commits go first: a member that has left can't commit.
  while (committing_) co_await commit_news_.wait();
  result<void> done;
  committed_offsets of_existing_topics = positions_to_commit();
  const std::size_t deleted = std::erase_if(of_existing_topics, [&](const auto& entry) {
    return assigned_.at(entry.first).is_topic_refused || cluster_->view().topic(entry.first.topic) == nullptr;
  });
  if (has_uncommitted_positions()) done = co_await commit(positions_to_commit());
  // The coordinator confirms a deletion. A position in a deleted topic is no loss, but its error may hide another.
  if (deleted > 0 && !done && done.error().code == errc::unknown_topic_or_partition) {
    done = co_await commit(std::move(of_existing_topics));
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

/// Commits, gives the partitions up and leaves the group. Only the commit is retried until the deadline.
rt::task<void> consumer::impl::say_goodbye(close_options how, rt::time_point deadline) {
  bool is_reachable = true;
  if (committing_ || has_uncommitted_positions()) {
    is_reachable = co_await await_last_commits(deadline);
  } else if (!session_ && may_auto_commit() && co_await cluster_->coordinator(*options_.group_id)) {
    // Renews the retention of offsets in a group without members.
    co_await auto_commit();
  }
  if (session_) {
    if (session_->is_lost()) lose_all();
    if (lost_uncommitted_ && !close_failure_) {
      close_failure_ = error{errc::unknown_member_id,
                             "the consumer was closed, but it had lost its partitions before it could commit: the "
                             "records since its last commit will be read again"};
    }
    co_await hand_over(held());
    // In a consumer group, a static member that stays has to release its instance id for its successor.
    if (is_reachable && (how.stay != group_stay::remain || (uses_consumer_protocol() && options_.instance_id))) {
      co_await session_->leave("the consumer is being closed", how.stay == group_stay::leave);
    }
  }
  co_await end_fetch_sessions();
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
    me->cluster_->close();
    me->closed_ = true;
    me->stop_telling();
    me->closing_news_.notify_all();
  });
  if (!tells) stop_telling();
  if (!std::exchange(closing_, true)) {
    if (session_) session_->stop();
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
  while (!ended_ && runtime_.world().now() < deadline) co_await closing_news_.wait();
  if (close_failure_) co_return std::unexpected(*close_failure_);
  if (!ended_) {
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
  closed_ = true;
  closing_news_.notify_all();
  if (session_) co_await session_->stopped();
  if (running_.running() > 0) co_await running_.drained();
  ended_ = true;
  closing_news_.notify_all();
}

}  // namespace moldau::client
