#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <exception>

#include "client/default_log.hpp"
#include "client/guarded_log.hpp"
#include "client/interceptors.hpp"
#include "client/producer/producer_impl.hpp"
#include "client/transactions/producer_transactions.hpp"

namespace moldau::client {

namespace {

/// A loop that has run nothing for so long runs no more, or is blocked by whoever waits for it.
constexpr std::chrono::seconds loop_patience{3};

/// Counts something that took so long for each of `times`.
void note(timing& in, rt::duration took, std::uint64_t times) {
  if (times == 0) return;
  const std::int64_t us = std::chrono::duration_cast<std::chrono::microseconds>(took).count();
  in.count += times;
  in.total_us += us * static_cast<std::int64_t>(times);
  in.longest_us = std::max(in.longest_us, us);
  constexpr std::uint64_t about_a_hundred = 50;
  const std::uint64_t weight = std::min(in.count, about_a_hundred);
  in.recent_us += (static_cast<double>(us) - in.recent_us) * static_cast<double>(std::min(times, weight)) /
                  static_cast<double>(weight);
}

/// What is said of the record at `i`; it points into both.
delivery_report report_of(const producer_batch& batch, const batch_outcome& outcome, std::size_t i) {
  const bool is_delivered = outcome.error.code == errc::none;
  const bool has_offset = is_delivered && outcome.base_offset >= offset(0);
  const bool has_time = is_delivered && outcome.log_append_time_ms >= 0;
  return {.topic = batch.lane->topic(),
          .partition = batch.lane->partition(),
          .offset = has_offset ? outcome.base_offset + static_cast<std::int64_t>(i) : no_offset,
          .timestamp_ms = has_time ? outcome.log_append_time_ms : batch.timestamp_ms(i),
          .tag = batch.tags[i],
          .error = outcome.error_of(i)};
}

}  // namespace

/// An empty list with the memory of the last one.
std::vector<finished_batch> producer::impl::finished_list() {
  return std::exchange(finished_spare_, {});
}

/// A record that ran out of time names the reason.
void producer::impl::explain(finished_batch& done) const {
  error& why = done.outcome.error;
  if (why.code != errc::timed_out && !(why.code == errc::cancelled && is_closing_)) return;
  if (const std::string cause = last_cause(*done.batch); !cause.contains(why.message)) why.message += cause;
}

/// Text to append to a message; empty if no cause is known.
std::string producer::impl::last_cause(const producer_batch& batch) const {
  const partition_lane& lane = *batch.lane;
  const topic_view* topic = cluster_->view().topic(lane.topic());
  if (topic != nullptr && topic->code == errc::unknown_topic_or_partition) {
    return fmt::format("; there is no topic '{}'", lane.topic());
  }
  const partition_view* view = cluster_->view().partition(lane.topic(), lane.partition());
  if (view != nullptr && view->leader == no_broker) {
    return fmt::format("; partition {} of '{}' has no leader", lane.partition().value(), lane.topic());
  }
  const auto leader = view == nullptr ? nodes_.end() : nodes_.find(view->leader);
  if (leader != nodes_.end() && !leader->second.connect_failure.empty()) {
    return fmt::format("; last error: {}", leader->second.connect_failure);
  }
  if (const auto last = last_errors_.find(&lane); last != last_errors_.end()) {
    return fmt::format("; last error: {}", last->second);
  }
  if (transactions_ && !transactions_->session().last_error().empty()) {
    return fmt::format("; last error of the transaction's coordinator: {}", transactions_->session().last_error());
  }
  if (accumulator_.needs_identity()) {
    return fmt::format("; the producer has no producer id yet{}", cluster_->last_error_since(batch.created_at));
  }
  if (leader != nodes_.end() && (leader->second.in_flight > 0 || leader->second.is_connecting)) {
    return fmt::format("; broker {} hasn't responded", view->leader.value());
  }
  return {};
}

/// Reports go out a batch at a time; then its memory is free.
void producer::impl::finish(std::vector<finished_batch> finished) {
  const auto at = finished.empty() ? rt::time_point{} : now();
  for (finished_batch& done : finished) {
    explain(done);
    accumulator_.uncharge(*done.batch);
    note(delivery_time_, at - done.batch->created_at, static_cast<std::uint64_t>(done.batch->count()));
    const std::size_t records = done.batch->tags.size();
    if (transactions_ && records > 0 && done.outcome.error.code != errc::none) {
      transactions_->note_failed(done.outcome.refused.empty() ? done.outcome.error
                                                              : done.outcome.refused.front().second);
    }
    const bool is_all_awaited = done.batch->waiting.size() == done.batch->tags.size();
    const bool is_told = !options_.interceptors.empty() || (options_.on_delivery && !is_all_awaited);
    if (done.outcome.error.code != errc::none && !is_told && !is_all_awaited) {
      log_by_default(*cluster_, "records weren't delivered: " + done.outcome.error.message);
    }
    if (is_told && handlers_) post_report(done);
    if (is_told && !handlers_) report(*done.batch, done.outcome);
    give_values(*done.batch, done.outcome);
    accumulator_.recycle(std::move(done.batch));
    if (transactions_) transactions_->note_reported(records);
  }
  reported_meanwhile_ = reported_meanwhile_ || !finished.empty();
  finished.clear();
  if (finished.capacity() > finished_spare_.capacity()) finished_spare_ = std::move(finished);
  // Who waits for a flush may hear of it only once the pump has reported what it found itself.
  if (!pumping_ && std::exchange(reported_meanwhile_, false)) reported_.notify_all();
}

void producer::impl::report(const producer_batch& batch, const batch_outcome& outcome) {
  auto next_awaited = batch.waiting.begin();
  // On handlers: an exception goes to their loop once every record has its report.
  std::exception_ptr thrown;
  for (std::size_t i = 0; i < batch.tags.size(); ++i) {
    const bool is_awaited = next_awaited != batch.waiting.end() && next_awaited->first == static_cast<std::int32_t>(i);
    if (is_awaited) ++next_awaited;
    try {
      report(report_of(batch, outcome, i), is_awaited);
    } catch (...) {
      if (thrown) log_later(caught_exception("on_delivery").message);
      if (!thrown) thrown = std::current_exception();
    }
  }
  if (thrown) std::rethrow_exception(thrown);
}

void producer::impl::report(const delivery_report& what, bool is_awaited) {
  if (!options_.interceptors.empty()) tell_interceptors(what);
  if (is_awaited || !options_.on_delivery) return;
  try {
    options_.on_delivery(what);
  } catch (...) {
    if (handlers_) throw;
    if (delivery_exception_) return;
    delivery_exception_ = caught_exception("on_delivery");
    log_exception(cluster_->options().log, *delivery_exception_);
  }
}

/// The batch's memory is free for other records long before a slow loop comes to its reports.
void producer::impl::post_report(const finished_batch& done) {
  batch_ptr told = posted_.take();
  told->copy_reports(*done.batch);
  handlers_->post(shared_from_this(), [this, told = std::move(told), outcome = done.outcome]() mutable {
    report(*told, outcome);
    posted_.put(std::move(told), 0);
  });
}

/// Asyncs get their values on this thread, whatever the handlers' loop does: whoever blocks it may wait for one.
void producer::impl::give_values(const producer_batch& batch, const batch_outcome& outcome) {
  for (const auto& [index, waiting] : batch.waiting) {
    const delivery_report what = report_of(batch, outcome, static_cast<std::size_t>(index));
    if (what.error != nullptr) {
      waiting.set(std::unexpected(*what.error));
    } else {
      waiting.set(delivery{.topic = std::string(what.topic),
                           .partition = what.partition,
                           .offset = what.offset,
                           .timestamp_ms = what.timestamp_ms});
    }
  }
}

/// Then those who wait for reports look again.
std::unique_ptr<rt::timer> producer::impl::wake_at(rt::time_point at) {
  return runtime_.world().post_at(at, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->reported_.notify_all();
  });
}

/// Waits until the handlers have heard of everything up to now, but not for a loop that runs none of them.
rt::task<void> producer::impl::handlers_done() {
  if (!handlers_ || handlers_->is_idle()) co_return;
  const auto are_told = std::make_shared<bool>(false);
  handlers_->post(shared_from_this(), [this, are_told] {
    runtime_.world().post([self = shared_from_this(), are_told] {
      *are_told = true;
      self->reported_.notify_all();
    });
  });
  std::uint64_t before = handlers_->done();
  auto until = now() + loop_patience;
  auto alarm = wake_at(until);
  while (!*are_told) {
    co_await reported_.wait();
    if (now() < until) continue;
    const std::uint64_t done = handlers_->done();
    if (std::exchange(before, done) == done) co_return;
    until = now() + loop_patience;
    alarm = wake_at(until);
  }
}

void producer::impl::tell_interceptors(const delivery_report& what) {
  for (const auto& interceptor : options_.interceptors) {
    call_guest(
        "on_acknowledgement", [&] { interceptor->on_acknowledgement(what); },
        [&](std::string text) { log_later(std::move(text)); });
  }
}

/// Log lines come on the I/O thread.
void producer::impl::log_later(std::string text) const {
  runtime_.world().post([of = cluster_, text = std::move(text)] { of->log(log_severity::warn, text); });
}

void producer::impl::fail(kept_record& record, producer_topic& topic, const error& why) {
  accumulator_.budget().give_back(std::exchange(record.charged_bytes, 0));
  ++failed_kept_;
  if (transactions_) transactions_->note_failed(why);
  const bool is_awaited = record.waiting.has_value();
  auto tell = [this, &topic, why, is_awaited, tag = record.tag, timestamp_ms = record.timestamp_ms,
               partition = record.partition.value_or(partition_id(-1))] {
    report(
        delivery_report{
            .topic = topic.name(), .partition = partition, .timestamp_ms = timestamp_ms, .tag = tag, .error = &why},
        is_awaited);
  };
  if (handlers_) {
    handlers_->post(shared_from_this(), std::move(tell));
  } else {
    tell();
  }
  if (is_awaited) record.waiting->set(std::unexpected(why));
  if (transactions_) transactions_->note_reported(1);
}

}  // namespace moldau::client
