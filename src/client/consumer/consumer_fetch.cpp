#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/cluster/meaning.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/default_log.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/fetch_request.hpp"

namespace moldau::client {

using wire::protocol::fetch_request;

namespace {

/// Whether what is known of the topic is older than it may get.
bool is_old(const topic_view& topic, rt::time_point now, const client_options& options) {
  const std::int64_t now_ms = std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch()).count();
  return now_ms - topic.learned_ms >= std::max(options.metadata_max_age_ms, options.retry_backoff_max_ms);
}

}  // namespace

/// Begins whatever may be begun: finding positions that aren't known, then fetching, one request a broker at a time.
void consumer::impl::pump() {
  if (is_closing()) return;
  const auto now = runtime_.world().now();
  rounds without_commit;
  // By leader, so that a silent one delays only its own partitions.
  std::map<broker_id, std::pair<rounds, std::map<topic_partition, std::int64_t>>> without_offset;
  std::map<broker_id, rounds> to_validate;
  bool some_leaderless = false;
  std::optional<rt::time_point> again;
  if (buffered_bytes_ >= options_.prefetch_bytes_max) make_room();
  const bool has_room = buffered_bytes_ < options_.prefetch_bytes_max;
  for (auto& [id, broker] : brokers_) broker.asks.clear();
  if (fetched_cluster_ != cluster_->view().cluster_id()) {
    // After a failover to another cluster, a different topic id isn't a re-creation, and the commits there count.
    fetched_cluster_ = cluster_->view().cluster_id();
    for (auto& [partition, state] : assigned_) state.has_fetched = false;
    committer_.forget_origin_ids();
    last_ids_.clear();
  }
  for (auto& [partition, state] : assigned_) {
    const topic_view* topic = cluster_->view().topic(partition.topic);
    if (topic != nullptr && topic->id != state.topic()) see_topic(state, topic->id);
    if (state.busy) continue;
    if (state.not_before > now) {
      again = again ? std::min(*again, state.not_before) : state.not_before;
      continue;
    }
    const partition_view* view = cluster_->view().partition(partition.topic, partition.partition);
    // Where a member begins depends on whether the topic was re-created, which only its metadata tells.
    const bool needs_topic_id = view == nullptr && is_subscribed() && previous_ids_.contains(partition.topic);
    if (state.current() == phase::unresolved && !needs_topic_id) {
      state.busy = true;
      without_commit[partition] = state.round();
      continue;
    }
    if (view == nullptr || view->leader == no_broker) {
      some_leaderless = true;
      continue;
    }
    const bool is_to_be_asked = topic->learned_ms == INT64_MIN;
    // Brokers come and go: who never asked would one day know none that is still there. A subscription has `watch`.
    if (is_to_be_asked || (!is_subscribed() && is_old(*topic, now, options_.client))) some_leaderless = true;
    // The others of its topic go on meanwhile: an answer may take long.
    if (view->is_doubtful) continue;
    if (state.current() == phase::resetting) {
      // The call would ask for the topic itself, and hold up those of other topics with it.
      if (is_to_be_asked) continue;
      state.busy = true;
      auto& [which, times] = without_offset[view->leader];
      which[partition] = state.round();
      times[partition] = state.reset_time();
      continue;
    }
    state.saw_leader(view->leader_epoch);
    if (state.current() == phase::validating) {
      state.busy = true;
      to_validate[view->leader][partition] = state.round();
      continue;
    }
    if (state.paused || state.leaving || state.is_out_of_range || state.asked_by != 0 || !has_room) continue;
    if (state.preferred != no_broker && (state.preferred_until <= now || state.preferred_idle_until <= now ||
                                         !cluster_->view().nodes().contains(state.preferred))) {
      state.preferred = no_broker;
    }
    broker_fetches& at = brokers_[state.preferred != no_broker ? state.preferred : view->leader];
    if (at.busy) continue;
    at.asks.push_back({.of = &partition,
                       .fetch_offset = state.fetch_position().offset,
                       .current_leader_epoch = view->leader_epoch,
                       .bytes_max = options_.partition_fetch_max_bytes,
                       .round = state.round(),
                       .topic = topic->id.is_zero() ? topic_id() : state.topic()});
  }
  if (!without_commit.empty()) running_.spawn(find_commits(std::move(without_commit)));
  for (auto& [leader, ask] : without_offset) running_.spawn(find_offsets(std::move(ask.first), std::move(ask.second)));
  for (auto& [leader, which] : to_validate) running_.spawn(validate(leader, std::move(which)));
  for (auto& [id, broker] : brokers_) {
    if (!broker.busy && !broker.asks.empty()) {
      broker.busy = true;
      const std::uint64_t request = next_request_++;
      for (const fetch_ask& ask : broker.asks) assigned_.find(*ask.of)->second.asked_by = request;
      running_.spawn(fetch(id, request));
    }
  }
  if (some_leaderless && !std::exchange(refreshing_, true)) running_.spawn(refresh_leaders());
  if (again) run_at(*again);
}

/// The topics of which a partition's leader isn't known, or not for sure any more, or that nobody asked about for long.
std::set<std::string> consumer::impl::leaderless() const {
  const auto now = runtime_.world().now();
  std::set<std::string> out;
  for (const auto& [partition, state] : assigned_) {
    const topic_view* topic = cluster_->view().topic(partition.topic);
    const auto* view = cluster_->view().partition(partition.topic, partition.partition);
    if (view == nullptr || view->leader == no_broker || topic->learned_ms == INT64_MIN ||
        (!is_subscribed() && is_old(*topic, now, options_.client))) {
      out.insert(partition.topic);
    }
  }
  return out;
}

/// Fails a poll where the brokers say that a topic can't be read, and that won't pass.
void consumer::impl::tell_of_trouble(const std::string& name) {
  const topic_view* topic = cluster_->view().topic(name);
  if (topic != nullptr && topic->code == errc::unknown_topic_or_partition) {
    log_by_default(*cluster_, fmt::format("there is no topic '{}': reading waits for it", name), true);
  }
  if (topic == nullptr || topic->code == errc::none || may_retry(topic->code)) return;
  fail_with({topic->code, fmt::format("topic '{}' can't be read: {}", name, meaning(topic->code))});
}

/// Asks until all leaders are known, the others going on meanwhile.
rt::task<void> consumer::impl::refresh_leaders() {
  const auto self = shared_from_this();
  std::int64_t backoff_ms = options_.client.retry_backoff_ms;
  bool has_told = false;
  std::set<topic_partition> logged;
  while (!is_closing()) {
    const std::set<std::string> topics = leaderless();
    if (topics.empty()) break;
    const auto asked = co_await cluster_->refresh(topics, may_create_topics());
    if (is_closing()) break;
    if (!asked && !may_retry(asked.error().code)) fail_with(asked.error());
    for (const std::string& name : topics) {
      tell_of_trouble(name);
      const topic_view* topic = cluster_->view().topic(name);
      // One that was deleted is to go from the group too: no commit that names it goes well.
      const bool is_gone = topic != nullptr && topic->code == errc::unknown_topic_or_partition;
      if (is_gone && !std::exchange(has_told, true)) watch_news_.notify_all();
    }
    if (is_closing()) break;
    for (const auto& [partition, state] : assigned_) {
      const partition_view* view = cluster_->view().partition(partition.topic, partition.partition);
      const topic_view* topic = cluster_->view().topic(partition.topic);
      if (view == nullptr && !is_subscribed() && topic != nullptr && topic->code == errc::none) {
        log_retry(*cluster_,
                  fmt::format("topic '{}' has no partition {} any more: reading waits for it", partition.topic,
                              partition.partition.value()),
                  logged.insert(partition).second);
      }
      if (view == nullptr || view->leader != no_broker) continue;
      log_retry(*cluster_,
                fmt::format("partition {} of '{}' has no leader: reading waits for one", partition.partition.value(),
                            partition.topic),
                logged.insert(partition).second);
    }
    if (asked) check_divided_topics();
    if (leaderless().empty()) break;
    pump();
    co_await wait_ms(backoff_ms);
    backoff_ms = values::backoff_ms(backoff_ms, 1, std::max(backoff_ms, options_.client.retry_backoff_max_ms));
  }
  refreshing_ = false;
  pump();
}

rt::task<void> consumer::impl::fetch(broker_id from, std::uint64_t id) {
  const auto self = shared_from_this();
  broker_fetches& at = brokers_[from];
  // What is asked is written down now: partitions may go while the connection is made.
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
  const bool names_rack = !options_.rack.empty() && runtime_.world().now() >= ignore_rack_until_;
  at.request.rack_id = names_rack ? std::string_view(options_.rack) : std::string_view("");
  at.session.begin(at.asks, at.request);
  at.asks.clear();
  const auto got = co_await ask_for_records(from, at);
  if (got) {
    at.session.on_answer(got->code(), got->session_id());
  } else {
    at.session.on_failure();
  }
  const bool has_partitions = got && got->code() == errc::none;
  // While it is busy: an error wakes a poll, which could start the next fetch and replace `at.topics`.
  if (has_partitions && !is_closing()) take_answer(from, id, *got);
  at.busy = false;
  if (is_closing()) co_return;
  if (!has_partitions && (!got || !may_retry(got->code()))) {
    const auto later = after_ms(options_.client.retry_backoff_ms);
    for (auto& [partition, state] : assigned_) {
      if (state.asked_by != id) continue;
      state.not_before = later;
      if (state.preferred == from) {
        state.preferred = no_broker;
        cluster_->view().forget(partition.topic);
      } else {
        cluster_->view().forget(partition.topic, partition.partition);
      }
    }
  }
  for (auto& [partition, state] : assigned_) {
    if (state.asked_by == id) state.asked_by = 0;
  }
  if (!got && peer::is_refusal(got.error().code)) fail_with(got.error());
  if (is_closing()) co_return;
  pump();
  open_ahead();
  news_.notify_all();
}

rt::task<result<fetch_answer>> consumer::impl::ask_for_records(broker_id from, const broker_fetches& at) {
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

void consumer::impl::take_answer(broker_id from, std::uint64_t id, const fetch_answer& answer) {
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

void consumer::impl::take_error(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data) {
  const auto& of = state.of();
  if (data.error_code == errc::offset_out_of_range) {
    if (state.preferred == from) {
      // A follower may lack what the leader has.
      state.preferred = no_broker;
    } else if (state.fetch_position().offset != state.position().offset) {
      // What was fetched before is still good; the application learns of it when it comes here.
      if (std::none_of(parts_.begin() + static_cast<std::ptrdiff_t>(first_part_), parts_.end(),
                       [&](const part& p) { return is_current(p) && *p.of == of; })) {
        state.fetched(state.position());
      } else {
        state.not_before = after_ms(options_.client.retry_backoff_ms);
      }
    } else if (options_.offset_reset == offset_reset::none) {
      reset_by_policy(state, data.error_code, fmt::format("has no offset {}", state.fetch_position().offset.value()));
    } else {
      state.is_out_of_range = true;
      has_resets_ = true;
    }
    return;
  }
  // Another attempt may help a batch that was spoilt on its way from a producer, but not one on the broker's disk.
  if (!may_retry(data.error_code) || data.error_code == errc::corrupt_message) {
    state.not_before = after_ms(options_.client.retry_backoff_max_ms);
    fail_with(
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
void consumer::impl::follow_redirect(consumed_partition& state, broker_id to) {
  if (cluster_->is_reachable(to)) {
    state.preferred = to;
    state.preferred_until = after_ms(options_.client.metadata_max_age_ms);
    state.preferred_idle_until = after_ms(options_.client.request_timeout_ms);
    return;
  }
  const std::int64_t pause_ms = std::max<std::int64_t>(options_.client.retry_backoff_max_ms, 100);
  // A leader that redirects a fetch without a rack too must not be asked in a tight loop.
  if (runtime_.world().now() < ignore_rack_until_) state.not_before = after_ms(options_.client.retry_backoff_ms);
  ignore_rack_until_ = after_ms(pause_ms + options_.fetch_max_wait_ms);
  // The replica may be new, or have a new address.
  cluster_->view().forget(state.of().topic);
  cluster_->connect_in_background(to, link_use::fetch);
}

void consumer::impl::take_partition(broker_id from, consumed_partition& state, const fetch_answer::partition_data& data,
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
    fail_with({errc::corrupt_message, fmt::format("partition {} of '{}' at offset {}: the broker sent no whole batch",
                                                  of.partition.value(), of.topic, asked.value())});
    return;
  }
  const bool is_end = found.end >= end;
  if (found.end == asked) {
    if (is_end && state.position().offset == asked) reach_end(state);
    return;
  }
  buffered_bytes_ += data.records.size();
  state.received.bytes += data.records.size();
  parts_.push_back(
      {.number = next_part_++,
       .of = state.name(),
       .round = state.round(),
       .bytes = data.records.size(),
       .fetched = fetched_partition(state.name(), bytes.slice(data.records.bytes()), asked,
                                    {data.high_watermark, data.last_stable_offset, data.log_start_offset},
                                    data.aborted_transactions.value_or(fetched_partition::aborted_transactions()),
                                    options_.isolation, options_.check_crcs),
       .is_compressed = found.is_compressed,
       .is_end = is_end});
  state.fetched({found.end, found.last_epoch});
}

}  // namespace moldau::client
