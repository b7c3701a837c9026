#include "client/share/share_membership.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "client/time.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"

namespace moldau::client {
namespace {

constexpr std::int32_t share_leave_epoch = -1;
/// Well below the default session timeout, so that there is time to find a new coordinator.
constexpr std::int64_t share_heartbeat_timeout_ms = 15'000;

std::string random_share_member_id(rt::world& world) {
  std::array<std::byte, 16> bytes{};
  for (std::byte& one : bytes) one = static_cast<std::byte>(world.random());
  return uuid(bytes).to_string();
}

}  // namespace

share_membership::share_membership(std::shared_ptr<cluster> of, const share_consumer_options& options,
                                   std::function<void()> on_change)
    : cluster_(std::move(of)),
      options_(options),
      on_change_(std::move(on_change)),
      id_(random_share_member_id(cluster_->world())) {}

void share_membership::stop() {
  is_stopping_ = true;
  news_.notify_all();
}

void share_membership::subscribe(std::vector<std::string> topics) {
  topics_ = std::move(topics);
  active_until_ = std::max(active_until_, cluster_->world().now());
  unassigned_.reset();
  news_.notify_all();
}

void share_membership::set_active_until(rt::time_point until) {
  // The loop sleeps at most until the old idle time, or for ever once it has left.
  const bool must_wake = until < active_until_ || cluster_->world().now() >= idle_at();
  active_until_ = until;
  if (must_wake) news_.notify_all();
}

rt::time_point share_membership::idle_at() const {
  return later(active_until_, options_.max_poll_interval_ms);
}

rt::task<void> share_membership::run() {
  rt::world& world = cluster_->world();
  while (!is_stopping_) {
    const bool is_idle = topics_.empty() || world.now() >= idle_at();
    const auto due = topics_ != sent_topics_ ? retry_.not_before() : std::max(retry_.not_before(), next_heartbeat_);
    if (is_idle && may_be_registered_) {
      if (!topics_.empty()) {
        cluster_->log(log_severity::warn,
                      fmt::format("share group '{}': leaving until the next poll: max.poll.interval.ms has passed",
                                  options_.group_id));
      }
      co_await leave();
    } else if (is_idle) {
      co_await news_.wait();
    } else if (world.now() >= due) {
      co_await heartbeat();
      on_change_();
    } else {
      const auto timer = world.post_at(std::min(due, idle_at()), [this] { news_.notify_all(); });
      co_await news_.wait();
    }
  }
  if (may_be_registered_) co_await leave();
}

rt::task<void> share_membership::heartbeat() {
  const auto sent_at = cluster_->world().now();
  const auto interval_ms = co_await send(epoch_);
  if (!interval_ms) {
    handle_failure(interval_ms.error());
    co_return;
  }
  retry_.reset();
  failure_.reset();
  logged_failure_.clear();
  next_heartbeat_ = later(sent_at, std::max(*interval_ms, 10));
  std::set<topic_id> assigned_topics;
  for (const topic_id_partition& one : assignment_) assigned_topics.insert(one.topic);
  if (assigned_topics.size() >= sent_topics_.size()) co_return;
  // The coordinator assigns a topic only after it has initialized its state, which the last heartbeat has started.
  unassigned_.on_failure(*cluster_, *interval_ms);
  next_heartbeat_ = std::min(next_heartbeat_, unassigned_.not_before());
}

rt::task<result<std::int32_t>> share_membership::send(std::int32_t epoch) {
  using response = wire::protocol::share_group_heartbeat_response;
  MOLDAU_CO_TRY_ASSIGN(const connection_ptr to,
                       co_await cluster_->coordinator(options_.group_id, link_use::coordinator));
  wire::protocol::share_group_heartbeat_request request{
      .group_id = options_.group_id, .member_id = id_, .member_epoch = epoch};
  if (epoch != share_leave_epoch) {
    if (topics_.empty()) co_return 0;
    // Every heartbeat has all fields and gets the whole assignment, so a lost response needs no special care.
    sent_topics_ = topics_;
    request.subscribed_topic_names.emplace(sent_topics_.begin(), sent_topics_.end());
    if (!options_.rack.empty()) request.rack_id = options_.rack;
    may_be_registered_ = true;
  }
  const std::int64_t timeout_ms = std::min(options_.client.request_timeout_ms, share_heartbeat_timeout_ms);
  MOLDAU_CO_TRY_ASSIGN(const auto got, co_await to->call<response>(std::move(request), {.timeout_ms = timeout_ms}));
  if (got->error_code != errc::none) {
    co_return fail(got->error_code, std::string(got->error_message.value_or(meaning(got->error_code))));
  }
  epoch_ = std::max(got->member_epoch, 0);
  if (got->assignment) {
    assignment_.clear();
    for (const auto& topic : got->assignment->topic_partitions) {
      for (const partition_id partition : topic.partitions) assignment_.insert({topic.topic_id, partition});
    }
  }
  co_return got->heartbeat_interval_ms;
}

void share_membership::handle_failure(error why) {
  if (cluster_->is_closed()) is_stopping_ = true;
  why = cluster_->with_cause(std::move(why));
  retry_.on_failure(*cluster_);
  next_heartbeat_ = {};
  const bool is_fenced = why.code == errc::fenced_member_epoch || why.code == errc::unknown_member_id ||
                         (why.code == errc::group_id_not_found && is_member());
  if (why.code == errc::unsupported_version) {
    why.message = fmt::format("the cluster doesn't serve share groups, which need share.version=1 ({})", why.message);
  }
  why.message = fmt::format("share group '{}': {}", options_.group_id, why.message);
  if (is_fenced) {
    epoch_ = 0;
    assignment_.clear();
    unassigned_.reset();
  } else if (!may_retry(why.code)) {
    failure_ = why;
  } else if (why.code != errc::coordinator_load_in_progress) {
    cluster_->forget_coordinator(options_.group_id);
  }
  const bool is_ordinary = may_retry(why.code) && why.code != errc::timed_out && !retry_.is_persistent();
  if (!is_stopping_ && !is_ordinary && std::exchange(logged_failure_, why.message) != why.message) {
    cluster_->log(log_severity::warn, "a heartbeat failed: " + why.message);
  }
}

rt::task<void> share_membership::leave() {
  may_be_registered_ = false;
  assignment_.clear();
  // The second attempt finds a coordinator that has moved.
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto left = co_await send(share_leave_epoch);
    if (left || !may_retry(left.error().code)) break;
    cluster_->forget_coordinator(options_.group_id);
  }
  epoch_ = 0;
  next_heartbeat_ = {};
  unassigned_.reset();
}

}  // namespace moldau::client
