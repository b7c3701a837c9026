#include "client/consumer/fetcher.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/meaning.hpp"
#include "client/time.hpp"
#include "core/wire/protocol/fetch_request.hpp"

namespace moldau::client {

using wire::protocol::fetch_request;

fetcher::fetcher(const consumer_options& options, std::shared_ptr<cluster> from, consumed_partitions& assigned,
                 fetch_buffer& into, rt::gate& tasks, fetch_user& user)
    : options_(options), cluster_(std::move(from)), assigned_(assigned), buffer_(into), tasks_(tasks), user_(user) {}

rt::time_point fetcher::after_ms(std::int64_t ms) const {
  return later(cluster_->world().now(), ms);
}

void fetcher::begin_round() {
  MOLDAU_ASSERT(!is_stopped_);
  if (buffer_.bytes() >= options_.prefetch_bytes_max) buffer_.make_room();
  has_room_ = buffer_.bytes() < options_.prefetch_bytes_max;
  for (auto& [id, broker] : brokers_) broker.asks.clear();
}

void fetcher::add(const topic_partition& partition, consumed_partition& state, const topic_view& topic,
                  const partition_view& view, rt::time_point now) {
  MOLDAU_ASSERT(state.current() == consumed_partition::phase::ready && view.leader != no_broker);
  if (state.asked_by != 0 || !has_room_) return;
  if (state.preferred != no_broker && (state.preferred_until <= now || state.preferred_idle_until <= now ||
                                       !cluster_->view().nodes().contains(state.preferred))) {
    state.preferred = no_broker;
  }
  broker_fetches& at = brokers_[state.preferred != no_broker ? state.preferred : view.leader];
  if (at.busy) return;
  at.asks.push_back({.of = &partition,
                     .fetch_offset = state.fetch_position().offset,
                     .current_leader_epoch = view.leader_epoch,
                     .bytes_max = options_.partition_fetch_max_bytes,
                     .round = state.round(),
                     .topic = topic.id.is_zero() ? topic_id() : state.topic()});
}

void fetcher::send() {
  for (auto& [id, broker] : brokers_) {
    if (broker.busy || broker.asks.empty()) continue;
    broker.busy = true;
    const std::uint64_t request = next_request_++;
    for (const fetch_ask& ask : broker.asks) {
      const auto asked = assigned_.find(*ask.of);
      MOLDAU_ASSERT(asked != assigned_.end() && asked->second.asked_by == 0);
      asked->second.asked_by = request;
    }
    tasks_.spawn(fetch(id, request));
  }
}

rt::task<void> fetcher::fetch(broker_id from, std::uint64_t id) {
  const auto self = user_.keep_alive();
  broker_fetches& at = brokers_[from];
  MOLDAU_ASSERT(at.busy && !at.asks.empty());
  build_request(at);
  const auto got = co_await ask_for_records(from, at);
  if (got) {
    at.session.on_answer(got->code(), got->session_id());
  } else {
    at.session.on_failure();
  }
  const bool has_partitions = got && got->code() == errc::none;
  // While it is busy: an error wakes a poll, which could start the next fetch and replace `at.topics`.
  if (has_partitions && !is_stopped_) take_answer(from, id, *got);
  at.busy = false;
  if (is_stopped_) co_return;
  if (!has_partitions && (!got || !may_retry(got->code()))) back_off(from, id);
  for (auto& [partition, state] : assigned_) {
    if (state.asked_by == id) state.asked_by = 0;
  }
  if (!got && peer::is_refusal(got.error().code)) user_.fail_with(got.error());
  if (is_stopped_) co_return;
  user_.on_fetch_ended();
}

void fetcher::build_request(broker_fetches& at) {
  at.names.clear();
  at.topics.clear();
  for (fetch_ask& ask : at.asks) {
    at.names.push_back(assigned_.find(*ask.of)->second.name());
    ask.of = at.names.back().get();
    if (at.topics.empty() || at.topics.back().first != ask.topic) at.topics.emplace_back(ask.topic, ask.of->topic);
  }
  std::ranges::sort(at.topics);
  if (!at.topics.empty() && at.topics.front().first.is_zero()) at.topics.clear();
  at.request.max_wait_ms = options_.fetch_max_wait_ms;
  at.request.min_bytes = options_.fetch_min_bytes;
  at.request.max_bytes = options_.fetch_max_bytes;
  at.request.isolation_level = static_cast<std::int8_t>(options_.isolation);
  const bool names_rack = !options_.rack.empty() && cluster_->world().now() >= ignore_rack_until_;
  at.request.rack_id = names_rack ? std::string_view(options_.rack) : std::string_view("");
  at.session.begin(at.asks, at.request);
  at.asks.clear();
}

/// After a failed fetch, its partitions wait, and their leaders are looked up again.
void fetcher::back_off(broker_id from, std::uint64_t id) {
  const auto retry_at = after_ms(options_.client.retry_backoff_ms);
  for (auto& [partition, state] : assigned_) {
    if (state.asked_by != id) continue;
    state.not_before = retry_at;
    if (state.preferred == from) {
      state.preferred = no_broker;
      cluster_->view().forget(partition.topic);
    } else {
      cluster_->view().forget(partition.topic, partition.partition);
    }
  }
}

rt::task<result<fetch_answer>> fetcher::ask_for_records(broker_id from, const broker_fetches& at) {
  const std::int16_t version_max = at.topics.empty() ? fetch_by_name_version_max : fetch_version_max;
  MOLDAU_CO_TRY_ASSIGN(const connection_ptr to, co_await cluster_->broker(from, link_use::fetch));
  MOLDAU_CO_TRY_ASSIGN(const std::int16_t version,
                       to->api_versions().choose(fetch_request::api_key, fetch_request::message_name,
                                                 {fetch_request::min_version, version_max}));
  const std::int64_t timeout_ms = options_.client.request_timeout_ms + options_.fetch_max_wait_ms;
  MOLDAU_CO_TRY_ASSIGN(shared_bytes body, co_await to->call_body(version, at.request, timeout_ms));
  auto answer = fetch_answer::parse(std::move(body), version);
  if (answer) to->throttle(answer->throttle_time_ms());
  co_return answer;
}

void fetcher::take_answer(broker_id from, std::uint64_t id, const fetch_answer& answer) {
  const auto& topics = brokers_[from].topics;
  answer.for_each([&](std::string_view topic, const topic_id& by_id, const fetch_answer::partition_data& data) {
    if (!by_id.is_zero()) {
      const auto named = std::ranges::lower_bound(topics, by_id, {}, &std::pair<topic_id, std::string_view>::first);
      if (named == topics.end() || named->first != by_id) return;
      topic = named->second;
    }
    const auto found = assigned_.find(partition_key(topic, data.partition_index));
    if (found == assigned_.end() || found->second.asked_by != id) return;
    if (!by_id.is_zero() && by_id != found->second.topic()) return;
    if (data.error_code == errc::none) {
      take_partition(from, found->second, data, answer.bytes());
    } else {
      take_error(from, found->second, data);
    }
  });
}

void fetcher::take_error(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data) {
  const auto& of = state.of();
  if (data.error_code == errc::offset_out_of_range) {
    if (state.preferred == from) {
      // A follower may lack what the leader has.
      state.preferred = no_broker;
    } else if (state.fetch_position().offset != state.position().offset) {
      // The buffered records are still valid, so the reset waits until the application has taken them.
      if (!buffer_.has_records_of(of)) {
        state.fetched(state.position());
      } else {
        state.not_before = after_ms(options_.client.retry_backoff_ms);
      }
    } else {
      user_.on_out_of_range(state);
    }
    return;
  }
  // A corrupt batch on the broker's disk stays corrupt, though producers may retry that code.
  if (!may_retry(data.error_code) || data.error_code == errc::corrupt_message) {
    state.not_before = after_ms(options_.client.retry_backoff_max_ms);
    user_.fail_with(
        {data.error_code, fmt::format("partition {} of '{}' can't be read at offset {}: {}", of.partition.value(),
                                      of.topic, state.fetch_position().offset.value(), meaning(data.error_code))});
    return;
  }
  if (data.error_code == errc::unknown_topic_id || data.error_code == errc::inconsistent_topic_id) {
    state.is_topic_refused = true;
  }
  state.preferred = no_broker;
  state.not_before = after_ms(options_.client.retry_backoff_ms);
  cluster_->view().forget(of.topic, of.partition);
  if (data.current_leader.leader_id != no_broker) {
    cluster_->view().set_leader(of.topic, of.partition, data.current_leader.leader_id,
                                data.current_leader.leader_epoch);
  }
}

/// KIP-392. A leader names the replica in the consumer's rack whether or not the consumer can reach it, and sends no
/// records then.
void fetcher::follow_redirect(consumed_partition& state, broker_id to) {
  if (cluster_->is_reachable(to)) {
    state.preferred = to;
    state.preferred_until = after_ms(options_.client.metadata_max_age_ms);
    state.preferred_idle_until = after_ms(options_.client.request_timeout_ms);
    return;
  }
  const std::int64_t pause_ms = std::max<std::int64_t>(options_.client.retry_backoff_max_ms, 100);
  // A leader that redirects a fetch without a rack too must not be asked in a tight loop.
  if (cluster_->world().now() < ignore_rack_until_) state.not_before = after_ms(options_.client.retry_backoff_ms);
  ignore_rack_until_ = after_ms(pause_ms + options_.fetch_max_wait_ms);
  // The replica may be new, or have a new address.
  cluster_->view().forget(state.of().topic);
  cluster_->connect_in_background(to, link_use::fetch);
}

void fetcher::take_partition(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data,
                             const shared_bytes& bytes) {
  state.has_fetched = true;
  state.is_topic_refused = false;
  state.high_watermark = data.high_watermark;
  state.last_stable_offset = data.last_stable_offset;
  state.log_start = data.log_start_offset;
  if (data.preferred_read_replica != no_broker && data.preferred_read_replica != from) {
    follow_redirect(state, data.preferred_read_replica);
  } else if (state.preferred == from && !data.records.bytes().empty()) {
    state.preferred_idle_until = after_ms(options_.client.request_timeout_ms);
  }
  const auto& of = state.of();
  const offset asked = state.fetch_position().offset;
  const offset end = options_.isolation == isolation::read_committed ? data.last_stable_offset : data.high_watermark;
  const batches_summary found = summarize(data.records.bytes(), asked);
  if (found.end == asked && !data.records.bytes().empty()) {
    state.not_before = after_ms(options_.client.retry_backoff_max_ms);
    user_.fail_with(
        {errc::corrupt_message, fmt::format("partition {} of '{}' at offset {}: the broker sent no whole batch",
                                            of.partition.value(), of.topic, asked.value())});
    return;
  }
  const bool is_end = found.end >= end;
  if (found.end == asked) {
    if (is_end && state.position().offset == asked) buffer_.reach_end(state);
    return;
  }
  fetched_partition records(state.name(), bytes.slice(data.records.bytes()), asked,
                            {data.high_watermark, data.last_stable_offset, data.log_start_offset},
                            data.aborted_transactions.value_or(fetched_partition::aborted_transactions()),
                            options_.isolation, options_.check_crcs);
  buffer_.add(state, std::move(records), data.records.size(), found, is_end);
}

rt::task<void> fetcher::end_sessions() {
  MOLDAU_ASSERT(is_stopped_);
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

}  // namespace moldau::client
