#include "client/consumer/consumer_impl.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/meaning.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/time.hpp"

namespace moldau::client {

consumer::impl::impl(consumer_options options)
    : options_(std::move(options)),
      runtime_(options_.client),
      cluster_(std::make_shared<cluster>(runtime_.world(), options_.client)),
      assignors_(options_.assignors),
      poll_size_(wait_time(options_.max_poll_interval_ms)) {
  if (assignors_.empty()) assignors_ = {range_assignor(), cooperative_sticky_assignor()};
}

consumer::impl::~impl() = default;

void consumer::impl::reserve_for_processor(std::int64_t transaction_timeout_ms) {
  is_reserved_ = true;
  poll_size_ = poll_size(wait_time(std::min(options_.max_poll_interval_ms, transaction_timeout_ms)));
}

result<void> consumer::impl::check_not_reserved() const {
  if (!is_reserved_) return {};
  return fail(errc::invalid_argument,
              "a transactional processor's input can't be polled or committed: call process, which does both");
}

consumed_partition* consumer::impl::state_of(const partition_key& of, std::uint64_t round) {
  const auto found = assigned_.find(of);
  return found == assigned_.end() || found->second.round() != round ? nullptr : &found->second;
}

result<consumed_partition*> consumer::impl::assigned(const topic_partition& of) {
  if (closing_) return std::unexpected(closed_error());
  const auto found = assigned_.find(of);
  if (found == assigned_.end()) {
    return fail(errc::invalid_argument,
                fmt::format("partition {} of '{}' isn't assigned to this consumer", of.partition.value(), of.topic));
  }
  return &found->second;
}

void consumer::impl::fail_with(error why) {
  if (why.code == errc::unknown_server_error) {
    // As in Java: whoever asked asks again, and only the broker's own log says more.
    cluster_->log(log_severity::warn, why.message);
  } else if (!failure_) {
    failure_ = std::move(why);
    failed_before_part_ = next_part_;
  }
  news_.notify_all();
}

std::vector<topic_partition> consumer::impl::held() const {
  std::vector<topic_partition> out;
  out.reserve(assigned_.size());
  for (const auto& [partition, state] : assigned_) out.push_back(partition);
  return out;
}

void consumer::impl::drop_partitions(const std::vector<topic_partition>& which) {
  ++drops_;
  for (const topic_partition& partition : which) assigned_.erase(partition);
}

rt::time_point consumer::impl::after_ms(std::int64_t ms) const {
  return later(runtime_.world().now(), ms);
}

/// Looks again at that time at the latest.
void consumer::impl::run_at(rt::time_point at) {
  if (retry_timer_ && retry_at_ <= at && retry_at_ > runtime_.world().now()) return;
  retry_at_ = at;
  retry_timer_ = runtime_.world().post_at(at, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->pump();
  });
}

/// Wakes the polls that wait at that time at the latest.
void consumer::impl::wake_polls_at(rt::time_point at) {
  if (poll_timer_ && poll_at_ <= at && poll_at_ > runtime_.world().now()) return;
  poll_at_ = at;
  poll_timer_ = runtime_.world().post_at(at, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->news_.notify_all();
  });
}

rt::task<void> consumer::impl::wait_ms(std::int64_t ms) {
  if (closing_) co_return;
  const auto timer = runtime_.world().post_at(after_ms(ms), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->closing_news_.notify_all();
  });
  co_await closing_news_.wait();
}

rt::task<result<void>> consumer::impl::assign(std::map<topic_partition, std::optional<offset>> positions) {
  const auto self = shared_from_this();
  if (closing_) co_return std::unexpected(closed_error());
  if (is_subscribed()) {
    co_return fail(errc::invalid_argument, "the consumer is subscribed: assign and subscribe exclude each other");
  }
  knows_what_to_read_ = true;
  std::set<std::string> topics;
  for (const auto& [partition, from] : positions) topics.insert(partition.topic);
  std::set<std::string> unknown = topics;
  std::erase_if(unknown, [&](const std::string& name) { return cluster_->view().topic(name) != nullptr; });
  // One question for all: below, each of ten thousand topics would have one of its own.
  if (unknown.size() > 1) static_cast<void>(co_await cluster_->refresh(unknown, options_.allow_auto_create_topics));
  for (const std::string& name : topics) {
    MOLDAU_CO_TRY_ASSIGN(const topic_view* topic, co_await cluster_->topic(name, options_.allow_auto_create_topics,
                                                                           options_.client.api_timeout_ms));
    const auto is_missing = [&](const auto& entry) {
      return entry.first.topic == name && !topic->partitions.contains(entry.first.partition);
    };
    auto missing = std::ranges::find_if(positions, is_missing);
    if (missing != positions.end()) {
      // The topic may have grown since it was last asked about.
      cluster_->view().forget(name);
      MOLDAU_CO_TRY_ASSIGN(topic, co_await cluster_->topic(name, false, options_.client.api_timeout_ms));
      missing = std::ranges::find_if(positions, is_missing);
    }
    if (missing != positions.end()) {
      co_return std::unexpected(no_partition(name, missing->first.partition, topic->partitions.size()));
    }
  }
  failure_.reset();
  std::erase_if(assigned_, [&](const auto& entry) { return !positions.contains(entry.first); });
  std::erase_if(previous_ids_, [&](const auto& entry) { return !topics.contains(entry.first); });
  next_auto_commit_ = after_ms(options_.auto_commit_interval_ms);
  for (const auto& [partition, from] : positions) {
    const auto [at, is_new] = assigned_.try_emplace(partition, partition);
    if (from) {
      at->second.seek({.offset = *from}, next_round_++);
    } else if (is_new) {
      at->second.start(next_round_++);
    }
  }
  pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::subscribe(std::vector<std::string> topics,
                                                 std::optional<data::java_pattern> pattern,
                                                 rebalance_listener listener) {
  const auto self = shared_from_this();
  if (closing_) co_return std::unexpected(closed_error());
  if (!options_.group_id || options_.group_id->empty()) {
    co_return fail(errc::invalid_argument, "subscribing needs a group.id");
  }
  if (!is_subscribed() && !assigned_.empty()) {
    co_return fail(errc::invalid_argument,
                   "the consumer has partitions by assign: assign and subscribe exclude each other");
  }
  knows_what_to_read_ = true;
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  listener_ = std::move(listener);
  topics_ = std::move(topics);
  pattern_ = std::move(pattern);
  failure_.reset();
  is_failure_told_ = true;
  next_auto_commit_ = after_ms(options_.auto_commit_interval_ms);
  if (pattern_) static_cast<void>(co_await learn_topics());
  if (closing_) co_return std::unexpected(closed_error());
  if (!session_) {
    session_ = make_session();
  } else {
    session_->rejoin("the subscription was changed");
  }
  if (poll_ != nullptr) session_->on_poll(poll_->until);
  if (!std::exchange(watching_, true)) running_.spawn(watch());
  watch_news_.notify_all();
  // One that has failed may have calls under way: then a poll begins it anew.
  if (session_->start(self)) group_failure_.reset();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::unsubscribe() {
  const auto self = shared_from_this();
  if (closing_) co_return std::unexpected(closed_error());
  if (const auto session = session_) {
    session->stop();
    // A listener that can't run, since this call blocks its loop, mustn't keep the group waiting.
    attend(after_ms(options_.close_timeout_ms / 2));
    co_await give_up(held());
    // What was lost meanwhile.
    if (!closing_) lose_all();
    if (!closing_) co_await session->leave("the consumer was unsubscribed", false);
    // From here on `close` ends the session.
    if (closing_) co_return std::unexpected(closed_error());
    attending_until_.reset();
    patience_timer_.reset();
    session_.reset();
    // A poll that goes on meanwhile would begin it anew.
    group_failure_.reset();
    poll_news_.notify_all();
    watch_news_.notify_all();
    co_await session->stopped();
  }
  assigned_.clear();
  previous_ids_.clear();
  topics_.clear();
  pattern_.reset();
  failure_.reset();
  listener_failure_.reset();
  co_return result<void>();
}

rt::task<result<std::vector<topic_partition>>> consumer::impl::assignment() {
  std::vector<topic_partition> out = held();
  std::erase_if(out, [this](const topic_partition& each) { return std::ranges::binary_search(revoked_, each); });
  co_return out;
}

rt::task<result<std::vector<std::string>>> consumer::impl::subscription() {
  co_return topics_;
}

rt::task<result<void>> consumer::impl::seek(topic_partition partition, log_position to) {
  MOLDAU_CO_TRY_ASSIGN(consumed_partition* const state, assigned(partition));
  if (to.offset < offset(0)) co_return fail(errc::invalid_argument, "an offset to seek to can't be negative");
  // It may be of where this partition stood; of another it comes again.
  failure_.reset();
  cluster_->view().saw_epoch(partition.topic, partition.partition, to.epoch);
  state->seek(to, next_round_++);
  pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::seek_to_times(std::map<topic_partition, std::int64_t> times) {
  for (const auto& [partition, time] : times) MOLDAU_CO_TRY(assigned(partition));
  failure_.reset();
  for (const auto& [partition, time] : times) assigned_.at(partition).reset(time, next_round_++);
  pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::pause(std::vector<topic_partition> partitions, bool paused) {
  for (const topic_partition& partition : partitions) MOLDAU_CO_TRY(assigned(partition));
  for (const topic_partition& partition : partitions) assigned_.at(partition).paused = paused;
  open_ahead();
  news_.notify_all();
  pump();
  co_return result<void>();
}

rt::task<result<std::vector<topic_partition>>> consumer::impl::paused() {
  std::vector<topic_partition> out;
  for (const auto& [partition, state] : assigned_) {
    if (state.paused && !std::ranges::binary_search(revoked_, partition)) out.push_back(partition);
  }
  co_return out;
}

rt::task<result<offset>> consumer::impl::position(topic_partition partition, unread_records unread) {
  const auto self = shared_from_this();
  const auto began = runtime_.world().now();
  const auto deadline = after_ms(options_.client.api_timeout_ms);
  const auto timer = runtime_.world().post_at(deadline, [weak = weak_from_this()] {
    if (const auto me = weak.lock()) me->news_.notify_all();
  });
  while (true) {
    // The listener may ask while `close` revokes the partitions.
    if (const auto at = assigned_.find(partition); closing_ && telling_ && at != assigned_.end()) {
      if (at->second.has_position()) co_return at->second.position().offset;
    }
    MOLDAU_CO_TRY_ASSIGN(const consumed_partition* const state, assigned(partition));
    if (state->has_position()) {
      offset next = state->position().offset;
      for (const unread_batch& each : unread) {
        if (origin_of(each.in) == state) next = std::min(next, place_of(each).offset);
      }
      co_return next;
    }
    if (failure_) co_return std::unexpected(*failure_);
    if (runtime_.world().now() >= deadline) {
      const partition_view* view = cluster_->view().partition(partition.topic, partition.partition);
      const bool is_leaderless = view != nullptr && view->leader == no_broker;
      co_return fail(errc::timed_out,
                     fmt::format("the position of partition {} of '{}' couldn't be found out in time{}",
                                 partition.partition.value(), partition.topic,
                                 is_leaderless ? "; it has no leader" : cluster_->last_error_since(began)));
    }
    co_await news_.wait();
  }
}

rt::task<result<std::optional<std::int64_t>>> consumer::impl::current_lag(topic_partition partition) {
  MOLDAU_CO_TRY_ASSIGN(const consumed_partition* const state, assigned(partition));
  co_return lag_of(*state);
}

/// Behind the end that this consumer may read up to, by the last fetch.
std::optional<std::int64_t> consumer::impl::lag_of(const consumed_partition& state) const {
  const offset end = options_.isolation == isolation::read_committed ? state.last_stable_offset : state.high_watermark;
  if (end == no_offset || !state.has_position()) return std::nullopt;
  return std::max<std::int64_t>(0, end - state.position().offset);
}

rt::task<result<std::map<topic_partition, std::int64_t>>> consumer::impl::lag() {
  const auto self = shared_from_this();
  std::map<topic_partition, std::int64_t> times;
  for (const auto& [partition, state] : assigned_) times[partition] = latest_time;
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await offsets_at(times));
  std::map<topic_partition, std::int64_t> out;
  for (const auto& [partition, end] : ends) {
    const auto at = assigned_.find(partition);
    if (at != assigned_.end() && at->second.has_position()) {
      out[partition] = std::max<std::int64_t>(0, end - at->second.position().offset);
    }
  }
  co_return out;
}

rt::task<result<std::map<topic_partition, offset>>> consumer::impl::offsets_at(
    std::map<topic_partition, std::int64_t> times, call_token call) {
  const auto self = shared_from_this();
  if (closing_) co_return std::unexpected(closed_error());
  MOLDAU_CO_TRY_ASSIGN(const auto listed,
                       co_await list_offsets(cluster_, std::move(times), options_.isolation, std::move(call)));
  MOLDAU_CO_TRY(first_failure(listed));
  std::map<topic_partition, offset> out;
  for (const auto& [partition, at] : listed) {
    if (at->offset != no_offset) out[partition] = at->offset;
  }
  co_return out;
}

rt::task<result<std::vector<partition_id>>> consumer::impl::partitions_of(std::string topic) {
  const auto self = shared_from_this();
  if (closing_) co_return std::unexpected(closed_error());
  MOLDAU_CO_TRY_ASSIGN(const topic_view* known,
                       co_await cluster_->topic(std::move(topic), false, options_.client.api_timeout_ms));
  std::vector<partition_id> out;
  for (const auto& [id, view] : known->partitions) out.push_back(id);
  co_return out;
}

rt::task<result<client::group_metadata>> consumer::impl::group_metadata() {
  if (!options_.group_id) co_return fail(errc::invalid_argument, "the consumer has no group.id");
  if (session_) co_return session_->metadata();
  co_return client::group_metadata{
      .group_id = *options_.group_id, .member_id = {}, .instance_id = options_.instance_id};
}

rt::task<result<void>> consumer::impl::enforce_rebalance(std::string reason) {
  if (closing_) co_return std::unexpected(closed_error());
  if (!session_) co_return fail(errc::invalid_argument, "only a subscribed consumer can have its group rebalanced");
  if (uses_consumer_protocol()) {
    co_return fail(errc::invalid_argument, "with group.protocol=consumer only the coordinator begins a rebalance");
  }
  session_->rejoin(std::move(reason));
  co_return result<void>();
}

}  // namespace moldau::client
