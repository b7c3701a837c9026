#include "client/group/consumer_session.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "client/default_log.hpp"
#include "client/time.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_request.hpp"

namespace moldau::client {
namespace {

using wire::protocol::consumer_group_heartbeat_request;

constexpr std::int32_t epoch_for_leaving = -1;
/// A static member's partitions then wait for its successor until its session ends.
constexpr std::int32_t epoch_for_leaving_a_while = -2;
constexpr std::int64_t leave_timeout_ms = 5'000;

/// KIP-1082: a client chooses its member id.
std::string random_member_id(rt::world& world) {
  std::array<std::byte, 16> bytes{};
  for (std::byte& one : bytes) one = static_cast<std::byte>(world.random());
  return uuid(bytes).to_string();
}

error refusal_in(const wire::protocol::consumer_group_heartbeat_response& got) {
  return {got.error_code, std::string(got.error_message.value_or(meaning(got.error_code)))};
}

bool has_coordinator_answered(errc code) {
  return code == errc::coordinator_load_in_progress || (!may_retry(code) && code != errc::unsupported_version);
}

}  // namespace

consumer_session::consumer_session(std::shared_ptr<cluster> of, options chosen, assignment_user& user)
    : cluster_(std::move(of)),
      options_(std::move(chosen)),
      user_(user),
      member_id_(random_member_id(cluster_->world())),
      last_poll_(cluster_->world().now()) {}

bool consumer_session::start(std::shared_ptr<void> keep) {
  if (running_.running() > 0) return !has_failed_;
  has_failed_ = false;
  running_.spawn(follow_assignments(keep));
  running_.spawn(send_heartbeats(std::move(keep)));
  return true;
}

void consumer_session::stop() {
  stopping_.request_stop();
  notify();
}

void consumer_session::notify() {
  const auto self = shared_from_this();
  assignment_news_.notify_all();
  heartbeat_news_.notify_all();
}

rt::task<void> consumer_session::wait(rt::event& news, rt::time_point until) {
  const auto timer = cluster_->world().post_at(until, [&news] { news.notify_all(); });
  co_await news.wait();
}

void consumer_session::on_poll(rt::time_point until) {
  last_poll_ = until;
}

void consumer_session::rejoin(std::string) {
  needs_reconciling_ = is_member();
  notify();
}

void consumer_session::on_commit_refused(errc code, const group_membership::identity& of) {
  if (of != who() || (code != errc::unknown_member_id && code != errc::group_id_not_found)) return;
  lose_membership("the coordinator refused a commit");
  notify();
}

rt::task<void> consumer_session::await_member_epoch() {
  const auto self = shared_from_this();
  const auto until = later(cluster_->world().now(), heartbeat_timeout_ms());
  while (is_unconfirmed_ && is_member() && !cluster_->is_closed() && cluster_->world().now() < until) {
    co_await wait(response_news_, until);
  }
}

group_metadata consumer_session::metadata() const {
  const auto now = cluster_->world().now();
  return {
      .group_id = options_.group_id,
      .generation = is_member() ? epoch_ : -1,
      .member_id = member_id_,
      .instance_id = options_.instance_id,
      .session_left_ms = is_alive(now) ? std::chrono::floor<std::chrono::milliseconds>(session_end() - now).count() : 0,
      .needs_membership = true,
      .memberships_lost = losses_};
}

std::string_view consumer_session::state_name() const {
  if (is_member()) return is_stable() ? "stable" : "reconciling";
  return is_lost_ || is_over() ? "unjoined" : "joining";
}

std::int64_t consumer_session::session_ms() const {
  return std::max(bounded_ms(options_.session_timeout_ms), 2 * heartbeat_interval_ms_);
}

rt::time_point consumer_session::session_end() const {
  return later(confirmed_at_, session_ms());
}

/// Leaves half of the session for finding a new coordinator.
std::int64_t consumer_session::heartbeat_timeout_ms() const {
  return std::min(cluster_->options().request_timeout_ms,
                  std::max<std::int64_t>((session_ms() - heartbeat_interval_ms_) / 2, 1'000));
}

consumer_session::partition_ids consumer_session::claimed() const {
  partition_ids out = assignment_;
  for (const auto& [partition, name] : held_) out.insert(partition);
  return out;
}

bool consumer_session::has_news() const {
  return sent_topics_ != user_.subscribed_topics() || !std::ranges::includes(claimed(), sent_partitions_);
}

void consumer_session::back_off() {
  const client_options& chosen = cluster_->options();
  const std::int64_t first_ms = std::max<std::int64_t>(chosen.retry_backoff_ms, 10);
  const std::int64_t wait_ms =
      values::backoff_ms(first_ms, failures_in_a_row_, std::max(first_ms, chosen.retry_backoff_max_ms));
  failures_in_a_row_ = std::min(failures_in_a_row_ + 1, 64);
  not_before_ = cluster_->world().now() + with_jitter(cluster_->world(), wait_ms);
  next_heartbeat_ = not_before_;
}

void consumer_session::lose_membership(std::string_view why) {
  if (!is_member()) return;
  if (!stopping_.stop_requested()) {
    log_unfiltered(*cluster_,
                   fmt::format("group '{}': this member has lost its partitions: {}", options_.group_id, why));
  }
  epoch_ = 0;
  joined_epoch_ = -1;
  ++losses_;
  is_lost_ = true;
  assignment_.clear();
  held_.clear();
  needs_reconciling_ = false;
  is_first_assignment_ = true;
  next_heartbeat_ = {};
}

void consumer_session::fail_with(const error& why) {
  if (is_over()) return;
  lose_membership(why.message);
  has_failed_ = true;
  back_off();
  notify();
  user_.failed(why);
}

rt::task<void> consumer_session::send_heartbeats([[maybe_unused]] std::shared_ptr<void> keep) {
  const auto self = shared_from_this();
  while (!is_over()) {
    const auto now = cluster_->world().now();
    const auto poll_deadline = later(last_poll_, options_.poll_interval_max_ms);
    const auto due = has_news() ? not_before_ : std::max(not_before_, next_heartbeat_);
    if (is_member() && now >= poll_deadline) {
      co_await leave("max.poll.interval.ms has passed without a poll", false);
    } else if (is_member() && now >= session_end()) {
      lose_membership("the coordinator couldn't be reached for a session's time" +
                      (logged_failure_.empty() ? "" : "; last error: " + logged_failure_));
      assignment_news_.notify_all();
    } else if (is_lost_) {
      co_await heartbeat_news_.wait();
    } else if (now >= due) {
      co_await heartbeat();
      response_news_.notify_all();
      assignment_news_.notify_all();
    } else {
      // GCC 12 can't compile an initializer list in a statement with co_await.
      const auto until = is_member() ? std::min({due, poll_deadline, session_end()}) : due;
      co_await wait(heartbeat_news_, until);
    }
  }
}

rt::task<void> consumer_session::heartbeat() {
  const auto to = co_await cluster_->coordinator(options_.group_id, link_use::coordinator);
  if (is_over() || is_lost_) co_return;
  if (!to) {
    co_await handle_refusal(cluster_->with_cause(to.error()));
    co_return;
  }
  sent_topics_ = user_.subscribed_topics();
  sent_partitions_ = claimed();
  // The request views it, and `leave` may change the member's.
  const std::string id = member_id_;
  consumer_group_heartbeat_request request{
      .group_id = options_.group_id,
      .member_id = id,
      .member_epoch = epoch_,
      .instance_id = options_.instance_id,
      .rebalance_timeout_ms =
          static_cast<std::int32_t>(std::min<std::int64_t>(options_.poll_interval_max_ms, INT32_MAX)),
      .subscribed_topic_names = std::vector<std::string_view>(sent_topics_.begin(), sent_topics_.end()),
      .server_assignor = options_.assignor};
  if (!options_.rack.empty()) request.rack_id = options_.rack;
  // An instance's predecessor may have subscribed by a regular expression, which version 0 doesn't have.
  if (!is_member() &&
      (*to)->api_versions().choose(consumer_group_heartbeat_request::api_key, "ConsumerGroupHeartbeat", {1, 1})) {
    request.subscribed_topic_regex = "";
  }
  auto& topics = request.topic_partitions.emplace();
  for (const topic_id_partition& one : sent_partitions_) {
    if (topics.empty() || topics.back().topic_id != one.topic) topics.push_back({.topic_id = one.topic});
    topics.back().partitions.push_back(one.partition);
  }
  const std::uint64_t losses = losses_;
  const auto sent_at = cluster_->world().now();
  may_be_registered_ = true;
  is_unconfirmed_ = true;
  const auto got = co_await (*to)->call<response>(std::move(request), {.timeout_ms = heartbeat_timeout_ms()});
  if (losses != losses_ || id != member_id_) co_return;
  if (got && (*got)->error_code == errc::none) {
    // Also while the consumer is being closed: its last commit needs the epoch.
    accept_response(got->message, sent_at);
  } else if (!is_over()) {
    error refusal = got ? refusal_in(got->message) : cluster_->with_cause(got.error());
    co_await handle_refusal(std::move(refusal));
  }
}

void consumer_session::accept_response(const response& got, rt::time_point sent_at) {
  const auto now = cluster_->world().now();
  if (got.member_epoch <= 0) {
    // Apache Kafka 4.0 leaves a member at epoch 0 until the group has an assignment.
    back_off();
    return;
  }
  const bool was_alive = is_alive(now);
  if (!is_member()) {
    joined_epoch_ = got.member_epoch;
    needs_reconciling_ = true;
  }
  epoch_ = got.member_epoch;
  is_unconfirmed_ = false;
  failures_in_a_row_ = 0;
  logged_failure_.clear();
  heartbeat_interval_ms_ = std::max(got.heartbeat_interval_ms, 1);
  confirmed_at_ = sent_at;
  next_heartbeat_ = later(sent_at, heartbeat_interval_ms_);
  if (got.assignment) {
    partition_ids next;
    for (const auto& topic : got.assignment->topic_partitions) {
      for (const partition_id partition : topic.partitions) next.insert({topic.topic_id, partition});
    }
    if (next != assignment_) needs_reconciling_ = true;
    assignment_ = std::move(next);
  }
  if (!was_alive) user_.session_confirmed();
}

rt::task<void> consumer_session::handle_refusal(error why) {
  if (!has_coordinator_answered(why.code)) cluster_->forget_coordinator(options_.group_id);
  const bool is_fenced = why.code == errc::fenced_member_epoch || why.code == errc::unknown_member_id ||
                         (why.code == errc::group_id_not_found && is_member());
  if (is_fenced) {
    lose_membership(why.message);
    back_off();
    co_return;
  }
  if (may_retry(why.code)) {
    log_retry(*cluster_, fmt::format("group '{}': a heartbeat failed: {}", options_.group_id, why.message),
              std::exchange(logged_failure_, why.message) != why.message);
    back_off();
    co_return;
  }
  if (why.code == errc::unreleased_instance_id) {
    // The holder may be this member itself, after a lost response or an expired session.
    const auto released = co_await send_leave(member_id_, epoch_for_leaving_a_while);
    if (released || may_retry(released.error().code)) {
      back_off();
      co_return;
    }
    why.message +=
        " Another consumer has this group.instance.id, or ended without closing: then polls succeed once "
        "its session has expired.";
  } else if (why.code == errc::unsupported_version) {
    why.message = fmt::format(
        "the broker doesn't serve group.protocol=consumer: check group.version and the broker's log, or use "
        "group.protocol=classic ({})",
        why.message);
  }
  fail_with({why.code, fmt::format("group '{}': {}", options_.group_id, why.message)});
}

rt::task<void> consumer_session::leave(std::string reason, bool even_if_static) {
  const auto self = shared_from_this();
  const std::string id = member_id_;
  // A late request to leave must not remove the member once it has joined again.
  if (!options_.instance_id) member_id_ = random_member_id(cluster_->world());
  lose_membership(reason);
  const bool is_registered = std::exchange(may_be_registered_, false);
  assignment_news_.notify_all();
  if (!is_registered) co_return;
  const std::int32_t epoch = options_.instance_id && !even_if_static ? epoch_for_leaving_a_while : epoch_for_leaving;
  const auto until = later(cluster_->world().now(), leave_timeout_ms);
  const auto left = co_await send_leave(id, epoch);
  // The second attempt finds a coordinator that has moved since the last request.
  if (!left && may_retry(left.error().code) && cluster_->world().now() < until) {
    static_cast<void>(co_await send_leave(id, epoch));
  }
}

rt::task<result<void>> consumer_session::send_leave(std::string member_id, std::int32_t epoch) {
  // On the heartbeats' connection, so that it can't overtake a request to join.
  MOLDAU_CO_TRY_ASSIGN(const connection_ptr to,
                       co_await cluster_->coordinator(options_.group_id, link_use::coordinator));
  consumer_group_heartbeat_request request{.group_id = options_.group_id,
                                           .member_id = member_id,
                                           .member_epoch = epoch,
                                           .instance_id = options_.instance_id};
  const auto got = co_await to->call<response>(std::move(request), {.timeout_ms = leave_timeout_ms});
  if (got && (*got)->error_code == errc::none) co_return result<void>();
  const error why = got ? refusal_in(got->message) : got.error();
  if (!has_coordinator_answered(why.code)) cluster_->forget_coordinator(options_.group_id);
  co_return std::unexpected(why);
}

rt::task<void> consumer_session::follow_assignments([[maybe_unused]] std::shared_ptr<void> keep) {
  const auto self = shared_from_this();
  while (!is_over()) {
    if (is_lost_) {
      co_await user_.lost();
      // The consumer's last commit must still fail.
      if (is_over()) break;
      is_lost_ = false;
      heartbeat_news_.notify_all();
    } else if (std::exchange(needs_reconciling_, false)) {
      is_reconciling_ = true;
      co_await reconcile();
      is_reconciling_ = false;
    } else {
      co_await assignment_news_.wait();
    }
  }
}

rt::task<void> consumer_session::reconcile() {
  const std::vector<std::string>& subscribed = user_.subscribed_topics();
  std::vector<topic_id_partition> going;
  std::vector<topic_partition> names;
  for (const auto& [partition, name] : held_) {
    if (assignment_.contains(partition) && std::ranges::binary_search(subscribed, name)) continue;
    going.push_back(partition);
    names.push_back({name, partition.partition});
  }
  if (!going.empty()) {
    std::ranges::sort(names);
    if (!co_await user_.revoke_partitions(std::move(names))) co_return;
    for (const topic_id_partition& partition : going) held_.erase(partition);
    // The assignment may have changed meanwhile.
    needs_reconciling_ = is_member();
    heartbeat_news_.notify_all();
    co_return;
  }
  if (!take_new_partitions()) co_return;
  // The coordinator knows a topic that this client's metadata lacks.
  std::set<std::string> topics(subscribed.begin(), subscribed.end());
  static_cast<void>(co_await cluster_->refresh(std::move(topics)));
  if (is_over() || !is_member() || needs_reconciling_ || !take_new_partitions()) co_return;
  co_await wait(assignment_news_,
                later(cluster_->world().now(), std::max<std::int64_t>(cluster_->options().retry_backoff_ms, 10)));
  needs_reconciling_ = is_member();
}

bool consumer_session::take_new_partitions() {
  std::map<topic_id, const std::string*> names;
  for (const std::string& name : user_.subscribed_topics()) {
    if (const topic_view* known = cluster_->view().topic(name)) names.emplace(known->id, &name);
  }
  bool has_unknown_topic = false;
  std::vector<topic_partition> added;
  for (const topic_id_partition& partition : assignment_) {
    if (held_.contains(partition)) continue;
    const auto name = names.find(partition.topic);
    // The partition may be newer than the metadata too.
    if (name == names.end() || cluster_->view().partition(*name->second, partition.partition) == nullptr) {
      has_unknown_topic = true;
      continue;
    }
    held_.emplace(partition, *name->second);
    added.push_back({*name->second, partition.partition});
  }
  if (!added.empty() || (is_first_assignment_ && !has_unknown_topic)) {
    is_first_assignment_ = false;
    std::ranges::sort(added);
    user_.take_partitions(std::move(added));
  }
  return has_unknown_topic;
}

}  // namespace moldau::client
