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
      committer_(options_, cluster_, assigned_, running_, *this),
      buffer_(runtime_.world(), assigned_, running_, *this),
      fetcher_(options_, cluster_, assigned_, buffer_, running_, *this),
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
  if (is_closing()) return std::unexpected(closed_error());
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
    failed_before_part_ = buffer_.next_part_number();
  }
  news_.notify_all();
}

std::vector<topic_partition> consumer::impl::held() const {
  std::vector<topic_partition> out;
  out.reserve(assigned_.size());
  for (const auto& [partition, state] : assigned_) out.push_back(partition);
  return out;
}

void consumer::impl::drop_partitions(const std::vector<topic_partition>& which, bool are_lost) {
  std::vector<const consumed_partition*> dropped;
  for (const topic_partition& partition : which) {
    if (const auto at = assigned_.find(partition); at != assigned_.end()) dropped.push_back(&at->second);
  }
  committer_.remember_origins(dropped);
  remember_positions(dropped, are_lost);
  for (const topic_partition& partition : which) assigned_.erase(partition);
}

const std::shared_ptr<group_subscription>& consumer::impl::current_group() const {
  MOLDAU_ASSERT(is_subscribed());
  return std::get<std::shared_ptr<group_subscription>>(subscription_);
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
  if (is_closing()) co_return;
  const auto timer = runtime_.world().post_at(after_ms(ms), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->closing_news_.notify_all();
  });
  co_await closing_news_.wait();
}

rt::task<result<void>> consumer::impl::check_partitions_exist(
    const std::map<topic_partition, std::optional<offset>>& positions) {
  std::set<std::string> topics;
  for (const auto& [partition, from] : positions) topics.insert(partition.topic);
  std::set<std::string> unknown = topics;
  std::erase_if(unknown, [&](const std::string& name) { return cluster_->view().topic(name) != nullptr; });
  // One question for all: below, each of ten thousand topics would have one of its own.
  if (unknown.size() > 1) static_cast<void>(co_await cluster_->refresh(unknown, options_.allow_auto_create_topics));
  for (const std::string& name : topics) {
    MOLDAU_CO_TRY_ASSIGN(const topic_view* topic, co_await cluster_->topic(name, options_.allow_auto_create_topics,
                                                                           options_.client.api_timeout_ms));
    const auto of_topic = std::ranges::subrange(positions.lower_bound({name, partition_id(INT32_MIN)}),
                                                positions.upper_bound({name, partition_id(INT32_MAX)}));
    const auto is_missing = [&](const auto& entry) { return !topic->partitions.contains(entry.first.partition); };
    auto missing = std::ranges::find_if(of_topic, is_missing);
    if (missing != of_topic.end()) {
      // The topic may have grown since it was last asked about.
      cluster_->view().forget(name);
      MOLDAU_CO_TRY_ASSIGN(topic, co_await cluster_->topic(name, false, options_.client.api_timeout_ms));
      missing = std::ranges::find_if(of_topic, is_missing);
    }
    if (missing != of_topic.end()) {
      co_return std::unexpected(no_partition(name, missing->first.partition, topic->partitions.size()));
    }
  }
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::assign(std::map<topic_partition, std::optional<offset>> positions) {
  const auto self = shared_from_this();
  if (is_closing()) co_return std::unexpected(closed_error());
  if (is_subscribed()) {
    co_return fail(errc::invalid_argument, "the consumer is subscribed: assign and subscribe exclude each other");
  }
  for (const auto& [partition, from] : positions) {
    // The special offsets of other clients have always had their meaning where the policy is the same.
    if (!from || *from >= offset(0)) continue;
    if (options_.offset_reset != offset_reset::none && from->value() == policy_time()) continue;
    co_return fail(errc::invalid_argument,
                   "an offset to read from can't be negative: use seek_to_beginning or seek_to_end");
  }
  const bool is_first = std::holds_alternative<std::monostate>(subscription_);
  if (!std::holds_alternative<manual_assignment>(subscription_)) committer_.restart_interval();
  subscription_ = manual_assignment();
  if (auto there = co_await check_partitions_exist(positions); !there) {
    if (is_first) subscription_ = std::monostate();
    co_return there;
  }
  if (is_closing()) co_return std::unexpected(closed_error());
  failure_.reset();
  std::vector<topic_partition> dropped = held();
  std::erase_if(dropped, [&](const topic_partition& partition) { return positions.contains(partition); });
  unassign(dropped);
  std::set<std::string> topics;
  for (const auto& [partition, from] : positions) topics.insert(partition.topic);
  const auto is_dropped = [&](const auto& entry) { return !topics.contains(entry.first); };
  std::erase_if(previous_ids_, is_dropped);
  std::erase_if(last_ids_, is_dropped);
  for (const auto& [partition, from] : positions) {
    const auto [at, is_new] = assigned_.try_emplace(partition, partition);
    if (from && *from < offset(0)) {
      at->second.reset(from->value(), next_round_++);
      at->second.pending_seek = std::make_shared<time_seek>(time_seek{.time_ms = from->value()});
    } else if (from) {
      at->second.seek({.offset = *from}, next_round_++);
    } else if (is_new) {
      at->second.first_poll = coming_poll();
      at->second.start(next_round_++);
    }
    if (from) on_seek(at->second);
  }
  pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::subscribe(std::vector<std::string> topics,
                                                 std::optional<values::java_pattern> pattern,
                                                 rebalance_listener listener) {
  const auto self = shared_from_this();
  if (is_closing()) co_return std::unexpected(closed_error());
  if (!options_.group_id || options_.group_id->empty()) {
    co_return fail(errc::invalid_argument, "subscribing needs a group.id");
  }
  if (!is_subscribed() && !assigned_.empty()) {
    co_return fail(errc::invalid_argument,
                   "the consumer has partitions by assign: assign and subscribe exclude each other");
  }
  const bool is_new = !is_subscribed();
  if (is_new) {
    auto made = std::make_shared<group_subscription>();
    made->session = make_session();
    subscription_ = std::move(made);
    committer_.restart_interval();
  }
  const auto group = current_group();
  const std::vector<std::string> before = group->topics;
  if (pattern) {
    // The topics that still match stay while the others are looked up.
    topics = before;
    std::erase_if(topics, [&](const std::string& name) { return !pattern->matches(name).value_or(false); });
  }
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  *group->listener = std::move(listener);
  group->topics = std::move(topics);
  if (!pattern || !group->pattern || pattern->text() != group->pattern->text()) {
    group->is_pattern_resolved = false;
    group->pattern_since_ms = runtime_.world().wall_ms();
  }
  group->pattern = std::move(pattern);
  const auto is_dropped = [&](const auto& entry) { return !std::ranges::binary_search(group->topics, entry.first); };
  std::erase_if(group->growth, is_dropped);
  // A pattern may match a topic that is deleted just now.
  if (!group->is_pattern_resolved) {
    std::erase_if(previous_ids_, is_dropped);
    std::erase_if(last_ids_, is_dropped);
  }
  group->is_failure_told = true;
  failure_.reset();
  if (group->pattern) static_cast<void>(co_await learn_topics(group));
  if (is_closing()) co_return std::unexpected(closed_error());
  const bool has_changed = !is_new && group->topics != before;
  if (has_changed) {
    // The listener hears of the partitions that the application itself gives up, even before its first poll.
    for (const auto& [partition, state] : assigned_) {
      if (!std::ranges::binary_search(group->topics, partition.topic)) group->is_in_use = true;
    }
    group->session->rejoin("the subscription was changed");
  }
  if (poll_ != nullptr) report_poll(poll_->until);
  if (is_new) running_.spawn(watch(group));
  if (has_changed) watch_news_.notify_all();
  // One that has failed may have calls under way: then a poll begins it anew.
  if (group->session->start(self)) group->failure.reset();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::unsubscribe() {
  const auto self = shared_from_this();
  if (is_closing()) co_return std::unexpected(closed_error());
  if (is_subscribed()) {
    co_await leave_group(current_group());
    // From here on `close` ends the session.
    if (is_closing()) co_return std::unexpected(closed_error());
    attending_until_.reset();
    patience_timer_.reset();
  } else {
    const std::vector<topic_partition> dropped = held();
    unassign(dropped);
    static_cast<void>(co_await committer_.await_commits_of(dropped, after_ms(options_.close_timeout_ms)));
  }
  MOLDAU_ASSERT(assigned_.empty());
  subscription_ = ended_subscription();
  previous_ids_.clear();
  last_ids_.clear();
  failure_.reset();
  listener_failure_.reset();
  co_return result<void>();
}

/// Gives all partitions up, and waits for the end of the session. Returns early if the consumer is closed.
rt::task<void> consumer::impl::leave_group(std::shared_ptr<group_subscription> group) {
  group->leave_by = after_ms(options_.close_timeout_ms);
  // A listener that can't run, since this call blocks its loop, mustn't keep the group waiting.
  attend(after_ms(options_.close_timeout_ms / 2));
  poll_news_.notify_all();
  watch_news_.notify_all();
  co_await give_up(held());
  if (is_closing()) co_return;
  stop_session();
  // What was lost meanwhile.
  lose_all();
  co_await group->session->leave("the consumer was unsubscribed", false);
  co_await group->session->stopped();
  // The listener hears of lost partitions only while this call lasts, or at a later poll.
  const rt::time_point until = attending_until_.value_or(runtime_.world().now());
  const auto timer = runtime_.world().post_at(until, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->news_.notify_all();
  });
  while (is_telling() && !is_closing() && runtime_.world().now() < until) co_await news_.wait();
}

rt::task<result<std::vector<topic_partition>>> consumer::impl::assignment() {
  std::vector<topic_partition> out = held();
  if (const group_subscription* const group = subscribed()) {
    std::erase_if(out, [&](const topic_partition& each) { return std::ranges::binary_search(group->revoked, each); });
  }
  co_return out;
}

rt::task<result<std::vector<std::string>>> consumer::impl::subscription() {
  co_return is_subscribed() ? subscribed()->topics : std::vector<std::string>();
}

/// The application has set the position.
void consumer::impl::on_seek(consumed_partition& state) {
  state.is_sought = true;
  if (!buffer_.bodies().is_interrupted) return;
  // It has dealt with the exception.
  std::erase_if(poll_starts_, [&](const auto& start) { return *start.first == state.of(); });
}

rt::task<result<void>> consumer::impl::seek(topic_partition partition, log_position to) {
  MOLDAU_CO_TRY_ASSIGN(consumed_partition* const state, assigned(partition));
  if (to.offset < offset(0)) co_return fail(errc::invalid_argument, "an offset to seek to can't be negative");
  // It may be of where this partition stood; of another it comes again.
  failure_.reset();
  cluster_->view().saw_epoch(partition.topic, partition.partition, to.epoch);
  state->seek(to, next_round_++);
  on_seek(*state);
  // A pump visits all partitions, so thousands of seeks would take quadratic time.
  if (!state->paused || state->current() != phase::ready) pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::seek_to_times(std::map<topic_partition, std::int64_t> times) {
  for (const auto& [partition, time] : times) MOLDAU_CO_TRY(assigned(partition));
  failure_.reset();
  for (const auto& [partition, time] : times) {
    consumed_partition& state = assigned_.at(partition);
    state.reset(time, next_round_++);
    state.pending_seek = std::make_shared<time_seek>(time_seek{.time_ms = time});
    on_seek(state);
  }
  pump();
  co_return result<void>();
}

rt::task<result<void>> consumer::impl::pause(std::vector<topic_partition> partitions, bool paused) {
  for (const topic_partition& partition : partitions) MOLDAU_CO_TRY(assigned(partition));
  for (const topic_partition& partition : partitions) assigned_.at(partition).paused = paused;
  buffer_.open_ahead();
  news_.notify_all();
  pump();
  co_return result<void>();
}

rt::task<result<std::vector<topic_partition>>> consumer::impl::paused() {
  std::vector<topic_partition> out;
  for (const auto& [partition, state] : assigned_) {
    const bool is_revoked = is_subscribed() && std::ranges::binary_search(subscribed()->revoked, partition);
    if (state.paused && !is_revoked) out.push_back(partition);
  }
  co_return out;
}

rt::task<result<offset>> consumer::impl::position(topic_partition partition) {
  if (has_untold_loss()) {
    co_return fail(errc::invalid_argument,
                   fmt::format("partition {} of '{}' isn't assigned to this consumer: it has lost its membership",
                               partition.partition.value(), partition.topic));
  }
  if (const auto at = assigned_.find(partition); at != assigned_.end()) {
    at->second.is_position_asked = true;
    // A member that has polled expects its next run to go on there.
    if (is_subscribed() && committer_.polls() > 0) {
      at->second.first_poll = std::min(at->second.first_poll, committer_.polls());
    }
  }
  co_return co_await await_position(std::move(partition));
}

rt::task<result<offset>> consumer::impl::await_position(topic_partition partition) {
  const auto self = shared_from_this();
  const auto began = runtime_.world().now();
  const auto deadline = after_ms(options_.client.api_timeout_ms);
  const auto timer = runtime_.world().post_at(deadline, [weak = weak_from_this()] {
    if (const auto me = weak.lock()) me->news_.notify_all();
  });
  while (true) {
    // The listener may ask while `close` revokes the partitions.
    if (const auto at = assigned_.find(partition); is_closing() && telling_ && at != assigned_.end()) {
      if (at->second.has_position()) co_return at->second.seen().offset;
    }
    MOLDAU_CO_TRY_ASSIGN(const consumed_partition* const state, assigned(partition));
    if (state->has_position()) co_return state->seen().offset;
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
  co_return has_untold_loss() ? std::nullopt : lag_of(*state);
}

/// Behind the end that this consumer may read up to, by the last fetch.
std::optional<std::int64_t> consumer::impl::lag_of(const consumed_partition& state) const {
  const offset end = options_.isolation == isolation::read_committed ? state.last_stable_offset : state.high_watermark;
  if (end == no_offset || !state.has_position()) return std::nullopt;
  return std::max<std::int64_t>(0, end - state.seen().offset);
}

rt::task<result<void>> consumer::impl::await_positions(std::vector<topic_partition> which) {
  for (const topic_partition& partition : which) {
    const auto at = assigned_.find(partition);
    if (at == assigned_.end() || at->second.has_position()) continue;
    const result<offset> found = co_await await_position(partition);
    if (!found && assigned_.contains(partition)) co_return std::unexpected(found.error());
  }
  co_return result<void>();
}

rt::task<result<std::map<topic_partition, std::int64_t>>> consumer::impl::lag() {
  const auto self = shared_from_this();
  const auto deadline = after_ms(options_.client.api_timeout_ms);
  // Again if a partition was assigned or reset meanwhile.
  do {
    MOLDAU_CO_TRY(co_await await_positions(held()));
    std::map<topic_partition, std::int64_t> times;
    for (const auto& [partition, state] : assigned_) times[partition] = latest_time;
    MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await offsets_at(times));
    std::map<topic_partition, std::int64_t> out;
    if (has_untold_loss()) co_return out;
    for (const auto& [partition, end] : ends) {
      const auto at = assigned_.find(partition);
      if (at != assigned_.end() && at->second.has_position()) {
        out[partition] = std::max<std::int64_t>(0, end - at->second.seen().offset);
      }
    }
    if (out.size() == assigned_.size()) co_return out;
  } while (runtime_.world().now() < deadline);
  co_return fail(errc::timed_out, "the lag couldn't be found out in time");
}

rt::task<result<std::map<topic_partition, offset>>> consumer::impl::offsets_at(
    std::map<topic_partition, std::int64_t> times, call_token call) {
  const auto self = shared_from_this();
  if (is_closing()) co_return std::unexpected(closed_error());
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
  if (is_closing()) co_return std::unexpected(closed_error());
  MOLDAU_CO_TRY_ASSIGN(const topic_view* known,
                       co_await cluster_->topic(std::move(topic), false, options_.client.api_timeout_ms));
  std::vector<partition_id> out;
  for (const auto& [id, view] : known->partitions) out.push_back(id);
  co_return out;
}

rt::task<result<client::group_metadata>> consumer::impl::group_metadata() {
  if (!options_.group_id) co_return fail(errc::invalid_argument, "the consumer has no group.id");
  if (is_subscribed()) co_return subscribed()->session->metadata();
  co_return client::group_metadata{
      .group_id = *options_.group_id, .member_id = {}, .instance_id = options_.instance_id};
}

rt::task<result<void>> consumer::impl::enforce_rebalance(std::string reason) {
  if (is_closing()) co_return std::unexpected(closed_error());
  if (!is_subscribed())
    co_return fail(errc::invalid_argument, "only a subscribed consumer can have its group rebalanced");
  if (uses_consumer_protocol()) {
    co_return fail(errc::invalid_argument, "with group.protocol=consumer only the coordinator begins a rebalance");
  }
  subscribed()->session->rejoin(std::move(reason));
  co_return result<void>();
}

}  // namespace moldau::client
