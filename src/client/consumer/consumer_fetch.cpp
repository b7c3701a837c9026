#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/cluster/meaning.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/default_log.hpp"
#include "core/values/backoff.hpp"

namespace moldau::client {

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
  fetcher_.begin_round();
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
    if (!state.paused && !state.leaving && !state.is_out_of_range) fetcher_.add(partition, state, *topic, *view, now);
  }
  if (!without_commit.empty()) running_.spawn(find_commits(std::move(without_commit)));
  for (auto& [leader, ask] : without_offset) running_.spawn(find_offsets(std::move(ask.first), std::move(ask.second)));
  for (auto& [leader, which] : to_validate) running_.spawn(validate(leader, std::move(which)));
  fetcher_.send();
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

void consumer::impl::on_fetch_ended() {
  pump();
  buffer_.open_ahead();
  news_.notify_all();
}

void consumer::impl::on_out_of_range(consumed_partition& state) {
  if (options_.offset_reset == offset_reset::none) {
    return reset_by_policy(state, errc::offset_out_of_range,
                           fmt::format("has no offset {}", state.fetch_position().offset.value()));
  }
  state.is_out_of_range = true;
  has_resets_ = true;
}

void consumer::impl::on_next_batch(const consumed_partition& state) {
  poll_starts_.emplace_back(state.name(), state.position());
  if (!state.has_unseen_batches()) unseen_.push_back(state.name());
}

}  // namespace moldau::client
