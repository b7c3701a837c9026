// The application's side of the share consumer: polls, acknowledgements and commits.
#include <fmt/format.h>

#include <algorithm>

#include "client/guarded_log.hpp"
#include "client/share/share_consumer_impl.hpp"
#include "client/time.hpp"

namespace moldau::client {
namespace {

/// Gathers acknowledgements into one request, yet sends them long before their locks expire.
constexpr std::int64_t acknowledgement_linger_ms = 100;

/// Locks are renewed early, so that each record's handler has nearly the whole duration.
rt::duration renewal_interval(const share_acquisition& of) {
  return std::min<rt::duration>(of.lock_duration / 3, std::chrono::seconds(10));
}

std::string describe_record(const share_acquisition& of, offset at) {
  return fmt::format("offset {} of partition {} of '{}'", at.value(), of.name->partition.value(), of.name->topic);
}

}  // namespace

void share_consumer::impl::begin_poll(promise<polled_share> done, std::chrono::milliseconds timeout) {
  if (is_closing_) {
    done.set(fail(errc::closed, "the share consumer has been closed"));
    return;
  }
  if (poll_) finish_poll(polled_share());
  take_back_last_poll();
  accept_last_poll();
  flush_at_ = now();
  const auto open = std::ranges::find_if(held_, [](const auto& entry) { return !entry.second.is_renewed; });
  if (open != held_.end()) {
    done.set(fail(errc::invalid_argument,
                  fmt::format("accept, release, reject or renew every record before the next poll: {} is left",
                              describe_record(*open->second.acquisition, open->first.second))));
  } else {
    poll_.emplace(pending_poll{.done = std::move(done), .deadline = later(now(), timeout.count())});
    membership_.set_active_until(poll_->deadline);
  }
  wake();
}

void share_consumer::impl::finish_poll_if_due() {
  if (!poll_) return;
  if (poll_->done.token().is_cancelled()) return finish_poll(polled_share());
  if (is_woken_.exchange(false)) return finish_poll(polled_share{.is_woken = true});
  if (membership_.topics().empty()) return finish_poll(fail(errc::invalid_argument, "subscribe before polling"));
  if (!failure_) failure_ = membership_.take_failure();
  if (failure_) return finish_poll(std::unexpected(*std::exchange(failure_, std::nullopt)));
  if (ready_.empty() && !has_come(poll_->deadline)) return;

  polled_share out;
  const std::size_t most = options_.record_limit ? static_cast<std::size_t>(options_.poll_records_max) : SIZE_MAX;
  out.records.reserve(std::min(most, ready_.size()));
  renew_at_ = rt::time_point::max();
  for (; !ready_.empty() && out.records.size() < most; ready_.pop_front()) {
    const share_record& record = out.records.emplace_back(std::move(ready_.front()));
    const share_acquisition& of = *record.acquisition;
    // This replaces an earlier delivery whose lock has expired.
    held_.insert_or_assign(held_.end(), {of.key, record.offset}, held_record{record.acquisition});
    renew_at_ = std::min(renew_at_, of.locked_at + renewal_interval(of));
  }
  if (waiting_commits_ == 0) {
    for (auto& [partition, outcome] : std::exchange(results_, {})) {
      if (!outcome) out.failed_acknowledgements.emplace(partition, std::move(outcome).error());
    }
  }
  finish_poll(std::move(out));
}

void share_consumer::impl::finish_poll(result<polled_share> outcome) {
  last_poll_ = std::move(poll_->done);
  poll_.reset();
  membership_.set_active_until(now());
  if (last_poll_->offer(outcome)) return;
  if (outcome) {
    take_back(*outcome);
  } else if (!is_closing_) {
    failure_ = outcome.error();
  }
}

/// Otherwise implicit mode would accept records that the application has never seen.
void share_consumer::impl::take_back(polled_share& unseen) {
  for (const share_record& record : unseen.records) held_.erase({record.acquisition->key, record.offset});
  ready_.insert(ready_.begin(), unseen.records.begin(), unseen.records.end());
  for (auto& [partition, why] : unseen.failed_acknowledgements) results_[partition] = std::unexpected(std::move(why));
  if (unseen.is_woken) is_woken_ = true;
  unseen = {};
}

void share_consumer::impl::take_back_last_poll() {
  if (!last_poll_) return;
  std::exchange(last_poll_, std::nullopt)->if_untaken([&](result<polled_share>& value) {
    if (value) take_back(*value);
  });
}

void share_consumer::impl::accept_last_poll() {
  if (options_.explicit_acknowledgement) return;
  std::erase_if(held_, [&](const auto& entry) {
    if (entry.second.is_renewed) return false;
    const offset at = entry.first.second;
    enqueue(*entry.second.acquisition, {at, at, acknowledgement::accept}, acknowledgement_lane::outcomes);
    return true;
  });
}

void share_consumer::impl::drop_undeliverable() {
  const rt::time_point time = now();
  std::erase_if(ready_, [&](const share_record& record) {
    const share_acquisition& of = *record.acquisition;
    // Another member may have the record by now.
    if (sessions_.at(of.broker).number != of.session || time >= of.locked_at + of.lock_duration) return true;
    if (!is_closing_ && std::ranges::binary_search(membership_.topics(), of.name->topic)) return false;
    enqueue(of, {record.offset, record.offset, acknowledgement::release}, acknowledgement_lane::returns);
    return true;
  });
}

void share_consumer::impl::acknowledge(const share_record& record, acknowledgement type) {
  if (!record.acquisition) {
    return report({}, fail(errc::invalid_argument, "the record doesn't come from a share consumer's poll"));
  }
  const share_acquisition& of = *record.acquisition;
  const auto refuse = [&](errc code, std::string_view why) {
    report(*of.name, fail(code, fmt::format("offset {} {}", record.offset.value(), why)));
  };
  if (is_closing_) return refuse(errc::closed, "was released when the share consumer was closed");
  const auto held = held_.find({of.key, record.offset});
  if (held == held_.end()) return refuse(errc::invalid_argument, "is acknowledged already, or isn't this consumer's");
  if (held->second.acquisition != record.acquisition) {
    return refuse(errc::invalid_record_state, "has been delivered again, because its lock had expired");
  }
  const bool is_renewal = type == acknowledgement::renew;
  if (is_renewal) {
    held->second.is_renewed = true;
  } else {
    held_.erase(held);
  }
  const rt::time_point planned = flush_at_;
  enqueue(of, {record.offset, record.offset, type},
          is_renewal ? acknowledgement_lane::renewals : acknowledgement_lane::outcomes);
  // The application can't renew the records that no poll has returned yet.
  if (is_renewal && !ready_.empty()) {
    const share_acquisition& oldest = *ready_.front().acquisition;
    if (now() >= oldest.locked_at + oldest.lock_duration / 4) renew_unpolled();
  }
  if (!poll_) membership_.set_active_until(now());
  if (poll_ || flush_at_ != planned || now() >= flush_at_) wake();
}

void share_consumer::impl::finish_handled(const share_record& record, const result<void>& outcome) {
  if (record.acquisition && !outcome) {
    log_exception(
        cluster_->options().log,
        {outcome.error().code, fmt::format("releasing {}: {}", describe_record(*record.acquisition, record.offset),
                                           outcome.error().message)});
  }
  if (!record.acquisition || is_closing_ || held_.contains({record.acquisition->key, record.offset})) {
    acknowledge(record, outcome ? acknowledgement::accept : acknowledgement::release);
  }
  if (now() >= renew_at_) renew_all();
}

/// Otherwise the records behind slow ones would use up their deliveries without ever reaching the handler.
void share_consumer::impl::renew_all() {
  renew_at_ = rt::time_point::max();
  for (const auto& [key, held] : held_) enqueue_renewal(*held.acquisition, key.second);
  renew_unpolled();
}

void share_consumer::impl::renew_unpolled() {
  drop_undeliverable();
  for (const share_record& record : ready_) {
    enqueue_renewal(*record.acquisition, record.offset);
    record.acquisition->locked_at = now();
  }
  wake();
}

void share_consumer::impl::enqueue_renewal(const share_acquisition& of, offset at) {
  if (sessions_.at(of.broker).number != of.session) return;
  enqueue(of, {at, at, acknowledgement::renew}, acknowledgement_lane::renewals);
  renew_at_ = std::min(renew_at_, now() + renewal_interval(of));
}

void share_consumer::impl::give_back(const share_record& record) {
  if (held_.erase({record.acquisition->key, record.offset}) == 0) return;
  enqueue(*record.acquisition, {record.offset, record.offset, acknowledgement::release}, acknowledgement_lane::returns);
}

void share_consumer::impl::enqueue(const share_acquisition& of, acknowledged_range range, acknowledgement_lane lane) {
  const bool is_reported = lane != acknowledgement_lane::returns && range.type != acknowledgement::gap;
  share_session& session = sessions_.at(of.broker);
  if (session.number != of.session) {
    if (!is_reported) return;
    return report(*of.name, fail(errc::share_session_not_found, "the session that acquired the records has ended"));
  }
  auto& renewals = session.lanes[std::to_underlying(acknowledgement_lane::renewals)];
  if (const auto renewed = renewals.find(of.key); lane != acknowledgement_lane::renewals && renewed != renewals.end()) {
    // A renewal that followed the record's last acknowledgement would fail, and the partition's other renewals with it.
    std::erase_if(renewed->second.ranges, [&](const acknowledged_range& one) { return one.first == range.first; });
    if (renewed->second.ranges.empty()) renewals.erase(renewed);
  }
  partition_acknowledgements& pending = session.lanes[std::to_underlying(lane)][of.key];
  if (pending.ranges.empty()) pending.topic = of.name->topic;
  pending.ranges.push_back(range);
  pending.is_reported = pending.is_reported || is_reported;
  flush_at_ = std::min(flush_at_, later(now(), lane == acknowledgement_lane::outcomes ? acknowledgement_linger_ms : 0));
}

void share_consumer::impl::report(const topic_partition& partition, result<void> outcome) {
  result<void>& known = results_[partition];
  if (outcome || !known) return;
  known = fail(outcome.error().code,
               fmt::format("share group '{}': acknowledging in partition {} of '{}' failed: {}", options_.group_id,
                           partition.partition.value(), partition.topic, outcome.error().message));
  // This reaches standard error if the application has no log function.
  log_exception(cluster_->options().log, known.error());
}

bool share_consumer::impl::has_unfinished_acknowledgements() const {
  return std::ranges::any_of(
      sessions_, [](const auto& entry) { return entry.second.is_acknowledging || entry.second.has_queued(); });
}

rt::task<result<acknowledgement_results>> share_consumer::impl::commit(call_token call) {
  const auto self = shared_from_this();
  if (is_closing_) co_return fail(errc::closed, "the share consumer has been closed");
  take_back_last_poll();
  accept_last_poll();
  ++waiting_commits_;
  wake();
  while (has_unfinished_acknowledgements()) co_await progress_.wait();
  acknowledgement_results out = results_;
  if (--waiting_commits_ == 0 && !call.is_cancelled()) results_.clear();
  co_return out;
}

}  // namespace moldau::client
