// The share consumer's requests to partition leaders: ShareFetch and ShareAcknowledge.
#include <fmt/format.h>

#include <algorithm>

#include "client/share/share_consumer_impl.hpp"
#include "client/time.hpp"
#include "core/base/assert.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"

namespace moldau::client {
namespace {

using wire::protocol::share_acknowledge_request;
using wire::protocol::share_acknowledge_response;
using wire::protocol::share_fetch_request;
using wire::protocol::share_fetch_response;

/// The first version with renewals and `record_limit`.
constexpr std::int16_t share_renewal_version = 2;
constexpr std::int32_t share_final_epoch = -1;

template <typename Response>
result<void> share_outcome(const Response& got) {
  if (got.error_code == errc::none) return {};
  return fail(got.error_code, std::string(got.error_message.value_or(meaning(got.error_code))));
}

result<void> partition_outcome_in(const share_acknowledge_response& got, const topic_id_partition& key) {
  for (const auto& topic : got.responses) {
    if (topic.topic_id != key.topic) continue;
    for (const auto& one : topic.partitions) {
      if (one.partition_index == key.partition) return share_outcome(one);
    }
  }
  return fail(errc::malformed, "the broker's response lacks the partition");
}

/// The broker couldn't store the outcomes, and the member still holds the records.
bool has_state_write_failed(errc code) {
  return code == errc::coordinator_not_available || code == errc::coordinator_load_in_progress ||
         code == errc::not_coordinator || code == errc::request_timed_out;
}

void name_session_changes(const std::set<topic_id_partition>& before, const std::set<topic_id_partition>& wanted,
                          share_fetch_request& into) {
  for (const topic_id_partition& one : wanted) {
    if (before.contains(one)) continue;
    if (into.topics.empty() || into.topics.back().topic_id != one.topic) into.topics.push_back({.topic_id = one.topic});
    into.topics.back().partitions.push_back({.partition_index = one.partition});
  }
  auto& forgotten = into.forgotten_topics_data;
  for (const topic_id_partition& one : before) {
    if (wanted.contains(one)) continue;
    if (forgotten.empty() || forgotten.back().topic_id != one.topic) forgotten.push_back({.topic_id = one.topic});
    forgotten.back().partitions.push_back(one.partition);
  }
}

}  // namespace

void share_consumer::impl::doubt_leader(const topic_partition& partition) {
  cluster_->view().forget(partition.topic, partition.partition);
  needs_refresh_ = true;
}

void share_consumer::impl::lose_session(share_session& session, const error& why) {
  session.connection.reset();
  ++session.number;
  session.epoch = 0;
  session.partitions.clear();
  session.acknowledge_retry.reset();
  for (acknowledgement_queue& lane : session.lanes) {
    for (const auto& [key, pending] : std::exchange(lane, {})) {
      if (pending.is_reported) report({pending.topic, key.partition}, std::unexpected(why));
    }
  }
}

rt::task<void> share_consumer::impl::fetch(broker_id broker, std::set<topic_id_partition> partitions,
                                           std::int32_t wait_ms) {
  const auto self = shared_from_this();
  const auto done = co_await exchange_fetch(broker, std::move(partitions), wait_ms);
  share_session& session = sessions_.at(broker);
  session.fetch_overdue_at.reset();
  if (done) {
    session.fetch_retry.reset();
    session.logged_failure.clear();
  } else if (!is_closing_) {
    error why = cluster_->with_cause(done.error());
    why.message = fmt::format("share group '{}': fetching from broker {} failed: {}", options_.group_id, broker.value(),
                              why.message);
    session.fetch_retry.on_failure(*cluster_);
    const bool is_ordinary = why.code != errc::timed_out && !session.fetch_retry.is_persistent();
    if (!is_ordinary && std::exchange(session.logged_failure, why.message) != why.message) {
      cluster_->log(log_severity::warn, why.message);
    }
    // A broker that can't read a partition's log reports corrupt_message, which Kafka counts as retriable.
    if (!may_retry(why.code) || why.code == errc::corrupt_message) failure_ = std::move(why);
    needs_refresh_ = true;
  }
  wake();
}

rt::task<result<void>> share_consumer::impl::exchange_fetch(broker_id broker, std::set<topic_id_partition> partitions,
                                                            std::int32_t wait_ms) {
  share_session& session = sessions_.at(broker);
  connection_ptr to = session.connection;
  if (!to) {
    MOLDAU_CO_TRY_ASSIGN(to, co_await cluster_->broker(broker, link_use::fetch));
    if (is_closing_) co_return result<void>();
    // The poll may have ended while the connection was made.
    if (!poll_) wait_ms = 0;
  }
  share_fetch_request request{.group_id = options_.group_id,
                              .member_id = membership_.id(),
                              .share_session_epoch = session.epoch,
                              .max_wait_ms = wait_ms,
                              .min_bytes = options_.fetch_min_bytes,
                              .max_bytes = options_.fetch_max_bytes,
                              .max_records = options_.poll_records_max,
                              .batch_size = options_.poll_records_max,
                              .share_acquire_mode = static_cast<std::int8_t>(options_.record_limit ? 1 : 0)};
  name_session_changes(session.partitions, partitions, request);
  const peer::call_options how{.timeout_ms = bounded_ms(options_.client.request_timeout_ms) + wait_ms,
                               .version_min = options_.record_limit ? share_renewal_version : std::int16_t{0}};
  const auto got = co_await to->call<share_fetch_response>(std::move(request), how);
  const result<void> outcome = got ? share_outcome(got->message) : std::unexpected(cluster_->with_cause(got.error()));
  if (!outcome) {
    lose_session(session, outcome.error());
    co_return outcome;
  }
  session.connection = std::move(to);
  session.partitions = std::move(partitions);
  session.advance_epoch();
  co_return take_fetched(broker, *got);
}

/// Errors: a partition's; one that isn't retriable is preferred.
result<void> share_consumer::impl::take_fetched(broker_id broker, const peer::reply<share_fetch_response>& got) {
  result<void> outcome;
  ++empty_fetches_;
  for (const auto& topic : got->responses) {
    const auto name = topic_names_.find(topic.topic_id);
    if (name == topic_names_.end()) continue;
    for (const auto& one : topic.partitions) {
      const topic_partition partition{name->second, one.partition_index};
      if (const auto fetched = share_outcome(one); !fetched) {
        if (may_retry(one.error_code)) doubt_leader(partition);
        if (outcome || may_retry(outcome.error().code)) {
          outcome = fail(one.error_code, fmt::format("partition {} of '{}': {}", partition.partition.value(),
                                                     partition.topic, fetched.error().message));
        }
      }
      if (one.acquired_records.empty()) continue;
      empty_fetches_ = 0;
      const std::int32_t lock_ms = got->acquisition_lock_timeout_ms;
      const auto acquisition = std::make_shared<share_acquisition>(
          share_acquisition{.name = std::make_shared<const topic_partition>(partition),
                            .key = {topic.topic_id, one.partition_index},
                            .broker = broker,
                            .session = sessions_.at(broker).number,
                            .locked_at = now(),
                            .lock_duration = wait_time(lock_ms > 0 ? lock_ms : INT32_MAX)});
      const bytes_view batches = one.records.bytes();
      acquired_records taken = decoder_.decode(acquisition, batches.empty() ? shared_bytes() : got.bytes.slice(batches),
                                               one.acquired_records);
      for (share_record& record : taken.records) ready_.push_back(std::move(record));
      for (const auto& range : taken.gaps) enqueue(*acquisition, range, acknowledgement_lane::outcomes);
      for (const auto& range : taken.unreadable) enqueue(*acquisition, range, acknowledgement_lane::returns);
      if (taken.corruption) failure_ = std::move(taken.corruption);
    }
  }
  return outcome;
}

rt::task<void> share_consumer::impl::send_acknowledgements(broker_id broker) {
  const auto self = shared_from_this();
  share_session& session = sessions_.at(broker);
  MOLDAU_ASSERT(session.connection != nullptr && session.has_queued() && !session.is_busy());
  std::size_t lane = 0;
  while (session.lanes[lane].empty()) ++lane;
  acknowledgement_queue sent = std::exchange(session.lanes[lane], {});
  const bool is_renewal = lane == std::to_underlying(acknowledgement_lane::renewals);
  share_acknowledge_request request{.group_id = options_.group_id,
                                    .member_id = membership_.id(),
                                    .share_session_epoch = session.epoch,
                                    .is_renew_ack = is_renewal,
                                    .topics = to_request_topics(sent)};
  const peer::call_options how{.version_min = is_renewal ? share_renewal_version : std::int16_t{0}};
  const connection_ptr to = session.connection;
  session.is_acknowledging = true;
  const auto got = co_await to->call<share_acknowledge_response>(std::move(request), how);
  session.is_acknowledging = false;
  result<void> outcome = got ? share_outcome(got->message) : std::unexpected(cluster_->with_cause(got.error()));
  if (outcome) {
    session.advance_epoch();
  } else if (got || outcome.error().code != errc::unsupported_version) {
    lose_session(session, outcome.error());
    if (!got) outcome.error().message += "; the broker may have stored the acknowledgements all the same";
  }
  for (auto& [key, pending] : sent) {
    finish_acknowledgements(session, lane, key, std::move(pending),
                            outcome ? partition_outcome_in(got->message, key) : outcome);
  }
  if (!session.has_queued()) session.acknowledge_retry.reset();
  wake();
}

void share_consumer::impl::finish_acknowledgements(share_session& session, std::size_t lane,
                                                   const topic_id_partition& key, partition_acknowledgements sent,
                                                   result<void> outcome) {
  const topic_partition partition{sent.topic, key.partition};
  const bool is_outcome = lane == std::to_underlying(acknowledgement_lane::outcomes);
  if (!outcome && is_outcome && session.connection && has_state_write_failed(outcome.error().code)) {
    sent.retry_until = std::min(sent.retry_until, later(now(), options_.client.api_timeout_ms));
    if (now() < sent.retry_until) {
      partition_acknowledgements& queued = session.lanes[lane][key];
      sent.ranges.insert(sent.ranges.end(), queued.ranges.begin(), queued.ranges.end());
      sent.is_reported = sent.is_reported || queued.is_reported;
      queued = std::move(sent);
      flush_at_ = now();
      session.acknowledge_retry.on_failure(*cluster_);
      return;
    }
  }
  if (!outcome && may_retry(outcome.error().code)) doubt_leader(partition);
  if (sent.is_reported) report(partition, std::move(outcome));
}

/// The broker would also end the session with its connection, but only once it notices that.
rt::task<void> share_consumer::impl::close_session(broker_id broker) {
  const auto self = shared_from_this();
  share_session& session = sessions_.at(broker);
  const connection_ptr to = std::exchange(session.connection, nullptr);
  share_acknowledge_request request{
      .group_id = options_.group_id, .member_id = membership_.id(), .share_session_epoch = share_final_epoch};
  session.is_acknowledging = true;
  static_cast<void>(co_await to->call<share_acknowledge_response>(std::move(request)));
  session.is_acknowledging = false;
  wake();
}

}  // namespace moldau::client
