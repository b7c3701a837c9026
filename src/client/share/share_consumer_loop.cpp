// The share consumer's life: the loop that starts its requests, its metadata, and closing.
#include <fmt/format.h>

#include <algorithm>

#include "client/share/share_consumer_impl.hpp"
#include "client/time.hpp"

namespace moldau::client {
namespace {

/// A fetch that takes this much longer than its wait no longer keeps a `record_limit` consumer from other brokers.
constexpr std::int64_t share_fetch_grace_ms = 1'000;

/// Closing an idle connection would release the records that the application is working on.
client_options without_default_idle_limit(client_options options) {
  if (options.connections_idle_max_ms == client_options().connections_idle_max_ms) options.connections_idle_max_ms = -1;
  return options;
}

}  // namespace

share_consumer::impl::impl(share_consumer_options options)
    : options_(std::move(options)),
      runtime_(options_.client),
      cluster_(std::make_shared<cluster>(runtime_.world(), without_default_idle_limit(options_.client))),
      membership_(cluster_, options_, [this] { wake(); }),
      decoder_(options_.check_crcs) {}

void share_consumer::impl::start() {
  if (runtime_.is_real()) {
    post_wakeup_ = make_signal_safe_post(runtime_.world(), [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->wake();
    });
  }
  cluster_->report_statistics("consumer", [weak = weak_from_this()](client::statistics& into) {
    if (const auto self = weak.lock()) self->add_statistics(into);
  });
  runtime_.world().post([self = shared_from_this()] {
    rt::spawn(self->drive());
    rt::spawn(self->keep_membership());
  });
}

void share_consumer::impl::wakeup() {
  if (runtime_.is_copy() || is_woken_.exchange(true)) return;
  // The client's own thread runs no signal handlers.
  if (post_wakeup_ && runtime_.may_block()) return post_wakeup_();
  runtime_.world().post([self = shared_from_this()] { self->wake(); });
}

rt::task<void> share_consumer::impl::keep_membership() {
  const auto self = shared_from_this();
  co_await membership_.run();
  has_left_ = true;
  wake();
}

void share_consumer::impl::wake() {
  has_news_ = true;
  news_.notify_all();
}

bool share_consumer::impl::has_come(rt::time_point at) {
  if (now() >= at) return true;
  wake_at(at);
  return false;
}

rt::task<void> share_consumer::impl::drive() {
  const auto self = shared_from_this();
  while (!has_ended_) {
    has_news_ = false;
    wake_at_ = rt::time_point::max();
    for (auto& [broker, session] : sessions_) {
      if (!session.connection || session.connection->is_open() || session.is_busy()) continue;
      lose_session(session, {errc::share_session_not_found, "the connection to the broker was lost"});
    }
    drop_undeliverable();
    start_acknowledgements();
    start_fetches();
    finish_poll_if_due();
    progress_.notify_all();
    if (has_news_) continue;
    std::unique_ptr<rt::timer> timer;
    if (wake_at_ != rt::time_point::max()) timer = cluster_->world().post_at(wake_at_, [this] { wake(); });
    co_await news_.wait();
  }
}

void share_consumer::impl::start_acknowledgements() {
  bool has_queued = false;
  for (auto& [broker, session] : sessions_) {
    if (!session.has_queued()) continue;
    has_queued = true;
    if (session.is_busy()) continue;
    const bool is_awaited = poll_ || waiting_commits_ > 0 || is_closing_;
    if (!(is_awaited || has_come(flush_at_)) || !has_come(session.acknowledge_retry.not_before())) continue;
    rt::spawn(send_acknowledgements(broker));
  }
  if (!has_queued) flush_at_ = rt::time_point::max();
}

bool share_consumer::impl::may_fetch(broker_id broker) {
  const share_session& session = sessions_[broker];
  // Acknowledgements go first, since they make room under the partition's limit of locks.
  return !session.is_busy() && !session.has_queued() && has_come(session.fetch_retry.not_before());
}

void share_consumer::impl::start_fetches() {
  if (!poll_ || poll_->done.token().is_cancelled() || !ready_.empty() || failure_ || is_woken_) return;
  const std::int64_t left_ms = std::chrono::ceil<std::chrono::milliseconds>(poll_->deadline - now()).count();
  const bool has_had_turn = std::exchange(poll_->has_had_turn, true);
  if (left_ms <= 0 && has_had_turn) return;
  const leader_partitions led = assigned_by_leader();
  const bool is_stale = needs_refresh_ || has_come(later(refreshed_at_, options_.client.metadata_max_age_ms));
  if (is_stale && !is_refreshing_ && has_come(refresh_retry_.not_before())) rt::spawn(refresh_metadata());
  if (!is_stale) refresh_retry_.reset();
  // A fetch that outlasted the poll would acquire records that nobody waits for.
  const std::int64_t wait_ms = std::clamp<std::int64_t>(left_ms, 0, options_.fetch_max_wait_ms);
  if (options_.record_limit) return start_limited_fetch(led, wait_ms);
  for (const auto& [broker, partitions] : led) {
    if (may_fetch(broker)) start_fetch(broker, partitions, wait_ms);
  }
}

/// Asks one broker at a time, in turn. They wait for records only once all of them have had none.
void share_consumer::impl::start_limited_fetch(const leader_partitions& led, std::int64_t wait_ms) {
  for (const auto& [broker, session] : sessions_) {
    if (session.fetch_overdue_at && !has_come(*session.fetch_overdue_at)) return;
  }
  if (led.size() > 1) {
    const std::int64_t share_ms = std::max<std::int64_t>(options_.fetch_max_wait_ms / std::ssize(led), 1);
    wait_ms = empty_fetches_ < led.size() ? 0 : std::min(wait_ms, share_ms);
  }
  auto next = led.upper_bound(last_fetched_);
  for (std::size_t i = 0; i < led.size(); ++i, ++next) {
    if (next == led.end()) next = led.begin();
    if (!may_fetch(next->first)) continue;
    last_fetched_ = next->first;
    start_fetch(next->first, next->second, wait_ms);
    wake_at(later(now(), wait_ms + share_fetch_grace_ms));
    return;
  }
}

void share_consumer::impl::start_fetch(broker_id broker, std::set<topic_id_partition> partitions,
                                       std::int64_t wait_ms) {
  sessions_.at(broker).fetch_overdue_at = later(now(), wait_ms + share_fetch_grace_ms);
  rt::spawn(fetch(broker, std::move(partitions), static_cast<std::int32_t>(wait_ms)));
}

/// Sets `needs_refresh_` if the metadata lacks an assigned partition or its leader.
share_consumer::impl::leader_partitions share_consumer::impl::assigned_by_leader() {
  std::map<topic_id, const topic_view*> known;
  for (const std::string& name : membership_.topics()) {
    const topic_view* topic = cluster_->view().topic(name);
    if (topic == nullptr || topic->code != errc::none) continue;
    known.emplace(topic->id, topic);
    topic_names_.try_emplace(topic->id, name);
  }
  leader_partitions out;
  for (const topic_id_partition& one : membership_.assignment()) {
    const auto topic = known.find(one.topic);
    const partition_view* partition = nullptr;
    if (topic != known.end()) partition = cluster_->view().partition(topic_names_.at(one.topic), one.partition);
    if (partition == nullptr || partition->is_doubtful || !cluster_->view().nodes().contains(partition->leader)) {
      needs_refresh_ = true;
    } else {
      out[partition->leader].insert(one);
    }
  }
  return out;
}

rt::task<void> share_consumer::impl::refresh_metadata() {
  const auto self = shared_from_this();
  is_refreshing_ = true;
  const std::set<std::string> topics(membership_.topics().begin(), membership_.topics().end());
  const auto done = co_await cluster_->refresh(topics, options_.allow_auto_create_topics);
  is_refreshing_ = false;
  // `start_fetches` resets the backoff once the metadata is complete.
  refresh_retry_.on_failure(*cluster_);
  needs_refresh_ = !done || !std::ranges::equal(topics, membership_.topics());
  if (done) refreshed_at_ = now();
  if (!done && !may_retry(done.error().code)) failure_ = done.error();
  for (const std::string& name : topics) {
    const topic_view* topic = cluster_->view().topic(name);
    if (!done || topic == nullptr || topic->code == errc::none) continue;
    const error why{topic->code, fmt::format("topic '{}': {}", name, meaning(topic->code))};
    cluster_->log(log_severity::warn, why.message);
    if (!may_retry(why.code)) failure_ = why;
  }
  wake();
}

rt::task<result<void>> share_consumer::impl::subscribe(std::vector<std::string> topics) {
  if (is_closing_) co_return fail(errc::closed, "the share consumer has been closed");
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  membership_.subscribe(std::move(topics));
  needs_refresh_ = true;
  wake();
  co_return result<void>();
}

void share_consumer::impl::add_statistics(client::statistics& into) const {
  into.group_id = options_.group_id;
  into.group_state = membership_.is_member() ? "stable" : "unjoined";
}

rt::task<result<client::statistics>> share_consumer::impl::statistics() {
  client::statistics out = cluster_->count("consumer");
  add_statistics(out);
  co_return out;
}

rt::task<result<void>> share_consumer::impl::close() {
  const auto self = shared_from_this();
  if (!std::exchange(is_closing_, true)) rt::spawn(shut_down());
  while (!has_ended_) co_await progress_.wait();
  for (const auto& [partition, outcome] : std::exchange(results_, {})) {
    if (!outcome) co_return std::unexpected(outcome.error());
  }
  if (std::exchange(is_close_late_, false)) {
    co_return fail(errc::timed_out, "the share consumer is closed, but the cluster didn't respond by the deadline");
  }
  co_return result<void>();
}

rt::task<void> share_consumer::impl::shut_down() {
  const auto self = shared_from_this();
  const auto timer = cluster_->world().post_at(later(now(), options_.close_timeout_ms), [this] {
    const auto alive = shared_from_this();
    alive->is_close_late_ = true;
    // Every request fails now, which ends the waits below.
    alive->cluster_->close();
    alive->wake();
  });
  if (poll_) finish_poll(fail(errc::closed, "the share consumer has been closed"));
  take_back_last_poll();
  for (const auto& [key, held] : std::exchange(held_, {})) {
    enqueue(*held.acquisition, {key.second, key.second, acknowledgement::release}, acknowledgement_lane::returns);
  }
  membership_.stop();
  wake();
  // A fetch in flight may still acquire records, which `drop_undeliverable` then releases.
  const auto is_busy = [](const auto& entry) { return entry.second.is_busy() || entry.second.has_queued(); };
  while (!ready_.empty() || std::ranges::any_of(sessions_, is_busy)) co_await progress_.wait();
  for (const auto& [broker, session] : sessions_) {
    if (session.connection) rt::spawn(close_session(broker));
  }
  while (!has_left_ || std::ranges::any_of(sessions_, is_busy)) co_await progress_.wait();
  cluster_->close();
  has_ended_ = true;
  wake();
  progress_.notify_all();
}

}  // namespace moldau::client
