#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/meaning.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/consumer/time_lookup.hpp"
#include "client/default_log.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_request.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_response.hpp"

namespace moldau::client {

using wire::protocol::offset_for_leader_epoch_request;
using wire::protocol::offset_for_leader_epoch_response;

namespace {

/// How long a leader is doubted that is older than the records which were read: longer than a broker that has lost its
/// place goes unnoticed (`broker.session.timeout.ms`, nine seconds).
constexpr std::int64_t doubt_ms = 10'000;

std::string_view policy_name(offset_reset policy) {
  if (policy == offset_reset::earliest) return "earliest";
  return policy == offset_reset::by_duration ? "by_duration" : "latest";
}

}  // namespace

/// The time that `offset_reset` means now.
std::int64_t consumer::impl::policy_time() const {
  switch (options_.offset_reset) {
    case offset_reset::earliest:
      return earliest_time;
    case offset_reset::by_duration:
      return std::max<std::int64_t>(0, runtime_.world().wall_ms() - options_.offset_reset_duration_ms);
    case offset_reset::latest:
    case offset_reset::none:
      break;
  }
  return latest_time;
}

/// Takes the topic's id from the metadata, where it may be zero. A different id means that the topic was re-created.
void consumer::impl::see_topic(consumed_partition& state, const topic_id& now) {
  if (now.is_zero()) return;
  topic_id& previous = previous_ids_.try_emplace(state.of().topic, now).first->second;
  if (state.topic().is_zero()) {
    // The group may have taken the partitions away while the topic was missing.
    if (now != previous || !last_ids_.contains(state.of().topic)) note_topic_id(state.of().topic, now, is_subscribed());
    return state.is_of(now);
  }
  // A broker that lags behind still reports the deleted topic.
  if (now == previous && !state.is_topic_refused) return;
  previous = state.topic();
  note_topic_id(state.of().topic, now, is_subscribed() || state.has_fetched);
  if (state.has_fetched) {
    committer_.remember_origins({&state});
    state.renew_name();
  }
  state.is_of(now);
  state.is_topic_refused = false;
  // The application may have set this position for the new topic.
  if (!is_subscribed() && !state.has_fetched) return;
  const bool had_fetched = state.has_fetched;
  state.start(next_round_++);
  // Another member may have committed in the new topic before this one got the partition.
  if (!had_fetched) return;
  // Any commit is this consumer's, meant for the deleted topic: older brokers take commits by name.
  if (options_.offset_reset != offset_reset::none) state.reset(earliest_time, next_round_++);
}

void consumer::impl::note_topic_id(const std::string& name, const topic_id& id, bool warns) {
  topic_id& last = last_ids_.try_emplace(name, id).first->second;
  if (std::exchange(last, id) == id || !warns) return;
  const bool resets = options_.offset_reset != offset_reset::none;
  log_unfiltered(*cluster_, fmt::format("topic '{}' was re-created: its unread records are gone, and {}", name,
                                        resets ? "the new topic is read from its start" : "its positions are invalid"));
}

/// In a poll, once the listener knows of all partitions.
void consumer::impl::apply_resets() {
  has_resets_ = false;
  for (auto& [partition, state] : assigned_) {
    if (!state.is_out_of_range) continue;
    const offset invalid = state.fetch_position().offset;
    state.reset(policy_time(), next_round_++);
    state.invalid_offset = invalid;
  }
  for (const auto& [partition, warning] : std::exchange(skipped_starts_, {})) {
    const auto at = assigned_.find(partition);
    if (at != assigned_.end() && !at->second.is_sought) log_unfiltered(*cluster_, warning);
  }
  pump();
}

/// Goes where `offset_reset` says, or fails with `why`.
void consumer::impl::reset_by_policy(consumed_partition& state, errc why, std::string what) {
  if (options_.offset_reset != offset_reset::none) {
    state.reset(policy_time(), next_round_++);
    return;
  }
  // Until the application seeks, or asks again.
  state.not_before = after_ms(options_.client.retry_backoff_max_ms);
  fail_with({why, fmt::format("partition {} of '{}' {}, and auto.offset.reset is none", state.of().partition.value(),
                              state.of().topic, what)});
}

/// Says how many records the reset of an invalid offset skips or repeats. Some offsets may have had no record.
void consumer::impl::report_reset(const consumed_partition& state, offset to) {
  const offset from = state.invalid_offset;
  if (from == no_offset || from == to) return;
  std::string effect =
      to > from ? fmt::format("skips up to {} records", to - from) : fmt::format("repeats up to {} records", from - to);
  if (to < from && state.reset_time() == latest_time) effect = "is the end of the log";
  log_unfiltered(
      *cluster_,
      fmt::format("offset {} is out of range in partition {} of '{}': reading continues at {} (auto.offset.reset={}), "
                  "which {}",
                  from.value(), state.of().partition.value(), state.of().topic, to.value(),
                  policy_name(options_.offset_reset), effect));
}

/// Asks for the group's commits; what has none goes where `offset_reset` says.
rt::task<void> consumer::impl::find_commits(rounds which) {
  const auto self = shared_from_this();
  std::vector<topic_partition> partitions;
  for (const auto& [partition, round] : which) partitions.push_back(partition);
  result<committed_offsets> got = committed_offsets();
  // This consumer may have had the partitions a moment ago.
  static_cast<void>(co_await committer_.await_commits_of(partitions, after_ms(options_.client.api_timeout_ms)));
  if (options_.group_id) got = co_await fetch_committed(cluster_, *options_.group_id, std::move(partitions), true);
  if (is_disconnected()) co_return;
  for (const auto& [partition, round] : which) {
    consumed_partition* state = state_of(partition, round);
    if (state == nullptr) continue;
    state->busy = false;
    if (!got) {
      state->not_before = after_ms(options_.client.retry_backoff_ms);
    } else if (const auto from = got->find(partition); from != got->end()) {
      state->resolved({from->second.offset, from->second.leader_epoch});
      state->committed = from->second;
      cluster_->view().saw_epoch(partition.topic, partition.partition, from->second.leader_epoch);
    } else {
      begin(*state);
    }
  }
  if (!got && !may_retry(got.error().code)) {
    fail_with(got.error());
  } else if (!got && !is_closing()) {
    cluster_->log(log_severity::warn, fmt::format("reading waits for the group's offsets: {}", got.error().message));
  }
  news_.notify_all();
  pump();
}

/// Asks for offsets by time; where no record is that late, for the end.
rt::task<void> consumer::impl::find_offsets(rounds which, std::map<topic_partition, std::int64_t> times) {
  const auto self = shared_from_this();
  const auto got = co_await look_up_times(cluster_, std::move(times), options_.isolation);
  if (is_disconnected()) co_return;
  std::map<topic_partition, offset> starts;
  for (const auto& [partition, round] : which) {
    consumed_partition* state = state_of(partition, round);
    if (state == nullptr) continue;
    state->busy = false;
    const result<listed_offset> at = got ? got->at(partition) : std::unexpected(got.error());
    if (at && at->offset != no_offset) {
      if (state->age_checks_left > 0 && at->offset != offset(0)) {
        on_old_record(*state);
        continue;
      }
      report_reset(*state, at->offset);
      if (state->lacks_commit && at->offset > offset(0)) starts[partition] = at->offset;
      log_position found{at->offset, at->leader_epoch};
      if (const auto& seek = state->pending_seek) {
        found = seek->found.value_or(found);
        seek->found = found;
      }
      state->reset_done(found);
      continue;
    }
    state->not_before = after_ms(options_.client.retry_backoff_ms);
    if (!at && !may_retry(at.error().code)) fail_with(at.error());
  }
  if (!starts.empty() && !is_closing()) running_.spawn(check_skipped_starts(std::move(starts)));
  news_.notify_all();
  pump();
}

/// KIP-320: asks a new leader how far its log goes in the epoch of the last record that was read.
rt::task<void> consumer::impl::validate(broker_id leader, rounds which) {
  const auto self = shared_from_this();
  offset_for_leader_epoch_request request{.replica_id = no_broker};
  std::map<topic_partition, leader_epoch> leaders;
  for (const auto& [partition, round] : which) {
    const consumed_partition* state = state_of(partition, round);
    const partition_view* view = cluster_->view().partition(partition.topic, partition.partition);
    if (state == nullptr || view == nullptr) continue;
    leaders[partition] = view->leader_epoch;
    if (request.topics.empty() || request.topics.back().topic != partition.topic) {
      request.topics.push_back({.topic = partition.topic});
    }
    request.topics.back().partitions.push_back({.partition = partition.partition,
                                                .current_leader_epoch = view->leader_epoch,
                                                .leader_epoch = state->fetch_position().epoch});
  }
  auto to = co_await cluster_->broker(leader);
  if (is_disconnected()) co_return;
  constexpr std::int16_t first_version_for_consumers = 3;
  const bool can_tell =
      to && (*to)
                ->api_versions()
                .choose(offset_for_leader_epoch_request::api_key, offset_for_leader_epoch_request::message_name,
                        {first_version_for_consumers, offset_for_leader_epoch_request::max_stable_version})
                .has_value();
  result<peer::reply<offset_for_leader_epoch_response>> got = std::unexpected(to ? error{} : to.error());
  if (can_tell && !request.topics.empty()) {
    got = co_await (*to)->call<offset_for_leader_epoch_response>(std::move(request),
                                                                 {.version_min = first_version_for_consumers});
  }
  if (is_disconnected()) co_return;
  for (const auto& [partition, round] : which) {
    if (consumed_partition* state = state_of(partition, round)) {
      state->busy = false;
      // Those that are answered are judged below, the others again later.
      state->not_before = after_ms(options_.client.retry_backoff_ms);
      if (to && !can_tell) state->skip_validation(leaders[partition]);
    }
  }
  if (!to && peer::is_refusal(to.error().code)) fail_with(to.error());
  if (got) {
    for (const auto& topic : (*got)->topics) {
      for (const auto& p : topic.partitions) {
        const auto asked = which.find(topic_partition{std::string(topic.topic), p.partition});
        if (asked == which.end()) continue;
        if (p.error_code == errc::none) {
          judge_end(asked->first, asked->second, {p.end_offset, p.leader_epoch}, leaders[asked->first]);
        } else {
          cluster_->view().forget(topic.topic, p.partition);
          if (!may_retry(p.error_code)) {
            fail_with({p.error_code, fmt::format("the position in partition {} of '{}' can't be confirmed: {}",
                                                 p.partition.value(), topic.topic, meaning(p.error_code))});
          }
        }
      }
    }
  } else if (can_tell || !to) {
    for (const auto& [partition, round] : which) cluster_->view().forget(partition.topic, partition.partition);
  }
  news_.notify_all();
  pump();
}

void consumer::impl::judge_end(const topic_partition& of, std::uint64_t round, log_position end, leader_epoch by) {
  consumed_partition* state = state_of(of, round);
  if (state == nullptr || state->current() != phase::validating) return;
  if (end.epoch == no_leader_epoch && by < state->fetch_position().epoch) {
    // KIP-320: it knows nothing of records that came after its time. Brokers that still name it will hear of the next
    // leader; where the cluster was restored, or the topic made anew, there is none.
    if (!state->doubted_until) state->doubted_until = after_ms(doubt_ms);
    if (runtime_.world().now() < *state->doubted_until) {
      state->not_before = after_ms(options_.client.retry_backoff_max_ms);
      cluster_->view().forget(of.topic, of.partition);
      return;
    }
  }
  state->not_before = {};
  const offset stood = state->position().offset;
  if (state->validated(end, by, next_round_++) != verdict::truncated) {
    state->doubted_until.reset();
    return;
  }
  const bool end_is_known = end.offset >= offset(0) && end.epoch >= leader_epoch(0);
  if (options_.offset_reset == offset_reset::none) {
    state->not_before = after_ms(options_.client.retry_backoff_max_ms);
    fail_with(
        {errc::log_truncated,
         fmt::format("the log of partition {} of '{}' was cut{} since offset {} was read, and auto.offset.reset "
                     "is none",
                     of.partition.value(), of.topic,
                     end_is_known ? fmt::format(" at offset {}", end.offset.value()) : std::string(), stood.value())});
  } else if (end_is_known) {
    log_unfiltered(*cluster_, fmt::format("the log of partition {} of '{}' was cut at offset {}: up to {} records that "
                                          "were read are gone, and reading continues there",
                                          of.partition.value(), of.topic, end.offset.value(), stood - end.offset));
    state->seek(end, next_round_++);
    state->skip_validation(by);
  } else {
    cluster_->log(log_severity::warn,
                  fmt::format("the leader of partition {} of '{}' doesn't know leader epoch {} of offset {}",
                              of.partition.value(), of.topic, state->position().epoch.value(), stood.value()));
    state->reset(policy_time(), next_round_++);
    state->invalid_offset = stood;
  }
}

}  // namespace moldau::client
