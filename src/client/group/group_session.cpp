#include "client/group/group_session.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "client/default_log.hpp"
#include "client/guarded_log.hpp"
#include "client/interceptors.hpp"
#include "client/time.hpp"
#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/heartbeat_response.hpp"
#include "core/wire/protocol/join_group_request.hpp"
#include "core/wire/protocol/leave_group_request.hpp"
#include "core/wire/protocol/leave_group_response.hpp"
#include "core/wire/protocol/sync_group_request.hpp"
#include "core/wire/protocol/sync_group_response.hpp"

namespace moldau::client {

using namespace wire::protocol;
using step = group_membership::step;

namespace {

/// How long saying goodbye may take: the session's end says the same.
constexpr std::int64_t goodbye_ms = 5'000;

/// As requests have it. No broker allows a session of more.
std::int32_t in_request(std::int64_t ms) {
  return static_cast<std::int32_t>(std::min<std::int64_t>(ms, INT32_MAX));
}

std::optional<std::string_view> viewed(const std::optional<std::string>& text) {
  return text ? std::optional<std::string_view>(*text) : std::nullopt;
}

}  // namespace

group_session::group_session(std::shared_ptr<cluster> of, options chosen, group_user& user)
    : cluster_(std::move(of)),
      options_(std::move(chosen)),
      user_(user),
      membership_({.heartbeat_interval = wait_time(options_.heartbeat_interval_ms),
                   .session_timeout = wait_time(options_.session_timeout_ms),
                   .poll_interval_max = wait_time(options_.poll_interval_max_ms),
                   .retry_backoff = wait_time(cluster_->options().retry_backoff_ms)}) {
  membership_.on_poll(cluster_->world().now());
}

bool group_session::start(std::shared_ptr<void> keep) {
  if (running_.running() > 0) {
    run_news_.notify_all();
    return !failed_;
  }
  failed_ = false;
  membership_.on_started();
  running_.spawn(run(keep));
  running_.spawn(beat(keep));
  return true;
}

void group_session::stop() {
  stopping_.request_stop();
  run_news_.notify_all();
  beat_news_.notify_all();
}

void group_session::on_poll(rt::time_point until) {
  const auto now = cluster_->world().now();
  const step before = membership_.next(now);
  membership_.on_poll(until);
  if (membership_.next(now) != before) run_news_.notify_all();
}

void group_session::rejoin(std::string reason) {
  membership_.rejoin(std::move(reason));
  run_news_.notify_all();
}

void group_session::on_commit_refused(errc code, const group_membership::identity& of) {
  membership_.on_commit_refused(code, of);
  report_loss(membership_.reason());
  run_news_.notify_all();
}

group_metadata group_session::metadata() const {
  const rt::duration left = membership_.session_left(cluster_->world().now());
  return {.group_id = options_.group_id,
          .generation = membership_.generation(),
          .member_id = membership_.member_id(),
          .instance_id = options_.instance_id,
          .session_left_ms = std::chrono::floor<std::chrono::milliseconds>(left).count(),
          .needs_membership = true,
          .memberships_lost = membership_.losses()};
}

/// The broker waits for the other members as long as the slowest may take.
std::int64_t group_session::round_timeout_ms() const {
  return std::max<std::int64_t>(cluster_->options().request_timeout_ms,
                                std::int64_t{in_request(options_.rebalance_timeout_ms)} + 5'000);
}

/// Leaves half of the session for finding a new coordinator.
std::int64_t group_session::heartbeat_timeout_ms() const {
  const std::int64_t half = (bounded_ms(options_.session_timeout_ms) - bounded_ms(options_.heartbeat_interval_ms)) / 2;
  return std::min(cluster_->options().request_timeout_ms, std::max<std::int64_t>(half, 1'000));
}

void group_session::expire_session() {
  if (!membership_.expire_session(cluster_->world().now())) return;
  report_loss("the session has expired" + (logged_failure_.empty() ? "" : "; last error: " + logged_failure_));
}

void group_session::report_loss(std::string_view reason) {
  if (std::exchange(reported_losses_, membership_.losses()) == membership_.losses() || stopping_.stop_requested())
    return;
  log_unfiltered(*cluster_, fmt::format("group '{}': this member has lost its {}: {}", options_.group_id,
                                        options_.protocol_type == "consumer" ? "partitions" : "assignment", reason));
}

rt::task<void> group_session::wait_for_news(rt::event& news, rt::time_point asked_at) {
  const auto timer = cluster_->world().post_at(membership_.wake_at(asked_at), [&news] { news.notify_all(); });
  co_await news.wait();
}

rt::task<void> group_session::run([[maybe_unused]] std::shared_ptr<void> keep) {
  const auto self = shared_from_this();
  while (!is_over()) {
    try {
      co_await run_next_step();
    } catch (...) {
      const error thrown = caught_exception(options_.protocol_type == "consumer" ? "the assignor" : "the group_work");
      log_exception(cluster_->options().log, thrown);
      fail_with(thrown);
    }
  }
}

/// Calls the application's assignor or `group_work`, which may throw.
rt::task<void> group_session::run_next_step() {
  expire_session();
  const auto now = cluster_->world().now();
  switch (membership_.next(now)) {
    case step::prepare: {
      const bool was_lost = membership_.lost();
      membership_.on_preparing();
      if (was_lost) {
        co_await user_.lost();
      } else {
        co_await user_.prepare();
      }
      membership_.on_prepared();
      break;
    }
    case step::join:
      co_await join();
      beat_news_.notify_all();
      break;
    case step::leave:
    case step::nothing:
      co_await wait_for_news(run_news_, now);
      break;
  }
}

/// Heartbeats, beside the rounds; and the end of a member whose user has gone quiet.
rt::task<void> group_session::beat([[maybe_unused]] std::shared_ptr<void> keep) {
  const auto self = shared_from_this();
  while (!is_over()) {
    const auto now = cluster_->world().now();
    if (membership_.next(now) == step::leave) {
      co_await leave("max.poll.interval.ms has passed without a poll", false);
      if (is_over()) break;
      co_await user_.lost();
    } else if (!round_connection_ && membership_.heartbeat_due(now)) {
      membership_.on_heartbeat_sent(now);
      co_await heartbeat();
      run_news_.notify_all();
    } else {
      co_await wait_for_news(beat_news_, now);
    }
  }
}

void group_session::fail_with(const error& why) {
  if (is_over()) return;
  failed_ = true;
  membership_.on_failed(cluster_->world().now());
  run_news_.notify_all();
  beat_news_.notify_all();
  user_.failed(why);
}

void group_session::unreachable(const error& why) {
  cluster_->forget_coordinator(options_.group_id);
  const std::string cause = cluster_->with_cause(why).message;
  log_retry(*cluster_, fmt::format("group '{}': the coordinator can't be reached: {}", options_.group_id, cause),
            std::exchange(logged_failure_, cause) != cause);
  expire_session();
  membership_.on_unreachable(cluster_->world().now());
  report_loss(membership_.reason());
  if (!may_retry(why.code)) fail_with(why);
}

void group_session::answered(errc code) {
  if (code == errc::not_coordinator || code == errc::coordinator_not_available) {
    cluster_->forget_coordinator(options_.group_id);
  }
  if (!is_retriable(code)) logged_failure_.clear();
}

/// The response may take as long as the slowest member, and no heartbeat can pass the request on its connection. So
/// heartbeats use another connection meanwhile, or a frozen coordinator would cost the whole rebalance timeout.
void group_session::begin_round_request(connection_ptr over) {
  round_connection_ = std::move(over);
  ++round_requests_;
  arm_probe();
}

void group_session::end_round_request() {
  round_connection_.reset();
  probe_timer_.reset();
}

void group_session::arm_probe() {
  const auto at = later(cluster_->world().now(), options_.heartbeat_interval_ms);
  probe_timer_ = cluster_->world().post_at(at, [weak = weak_from_this()] {
    if (const auto self = weak.lock(); self && !self->is_over()) rt::spawn(self->probe_coordinator());
  });
}

rt::task<void> group_session::probe_coordinator() {
  const auto self = shared_from_this();
  const connection_ptr round = round_connection_;
  const std::uint64_t number = round_requests_;
  const group_membership::identity who = membership_.who();
  const auto sent_at = cluster_->world().now();
  errc code = errc::coordinator_not_available;
  if (const auto to = co_await cluster_->connect(round->remote(), link_use::probe)) {
    heartbeat_request request{.group_id = options_.group_id,
                              .generation_id = who.generation,
                              .member_id = who.member_id,
                              .group_instance_id = viewed(options_.instance_id)};
    const auto got =
        co_await (*to)->call<heartbeat_response>(std::move(request), {.timeout_ms = heartbeat_timeout_ms()});
    if (got) code = (*got)->error_code;
  }
  if (is_over() || !round_connection_ || number != round_requests_) co_return;
  if (code == errc::not_coordinator || code == errc::coordinator_not_available) {
    // The round's request fails, and the member looks for the coordinator again.
    round->close();
    co_return;
  }
  arm_probe();
  // Other codes say that the member is new, or that the round has just ended: its response will tell.
  if (code != errc::none && code != errc::rebalance_in_progress) co_return;
  const bool was_alive = membership_.is_session_alive(cluster_->world().now());
  membership_.on_confirmed(sent_at);
  if (!was_alive) user_.session_confirmed();
}

rt::task<void> group_session::join() {
  auto to = co_await cluster_->coordinator(options_.group_id, link_use::coordinator);
  // A heartbeat may have told meanwhile that the group went on without us: what was held has to go first.
  if (is_over() || membership_.current() != group_membership::state::prepared) co_return;
  if (!to) {
    unreachable(to.error());
    co_return;
  }
  const std::vector<group_protocol> offered = user_.protocols();
  const std::string my_id = membership_.member_id();
  const std::string reason = membership_.reason();
  join_group_request request{.group_id = options_.group_id,
                             .session_timeout_ms = in_request(options_.session_timeout_ms),
                             .rebalance_timeout_ms = in_request(options_.rebalance_timeout_ms),
                             .member_id = my_id,
                             .group_instance_id = viewed(options_.instance_id),
                             .protocol_type = options_.protocol_type};
  if (!reason.empty()) request.reason = reason;
  for (const group_protocol& protocol : offered) {
    request.protocols.push_back({.name = protocol.name, .metadata = protocol.metadata});
  }
  membership_.on_join_sent();
  asks_for_id_ = my_id.empty() && !options_.instance_id;
  begin_round_request(*to);
  const auto got = co_await (*to)->call<join_group_response>(std::move(request), {.timeout_ms = round_timeout_ms()});
  end_round_request();
  asks_for_id_ = false;
  // KIP-394: the group waits for whoever it has given an id, so that `leave` needs it.
  const bool is_given_id = got && (*got)->error_code == errc::member_id_required;
  if (is_over() && !is_given_id) co_return;
  if (!got) {
    unreachable(got.error());
    co_return;
  }
  const join_group_response& answer = got->message;
  answered(answer.error_code);
  const bool is_leader = answer.error_code == errc::none && answer.leader == answer.member_id;
  const auto joined = membership_.on_join(answer.error_code, std::string(answer.member_id), answer.generation_id,
                                          is_leader, cluster_->world().now());
  report_loss(membership_.reason());
  if (!joined) {
    fail_with(joined.error());
    co_return;
  }
  if (membership_.current() != group_membership::state::syncing) co_return;
  beat_news_.notify_all();
  std::optional<std::vector<group_peer>> members;
  if (is_leader) {
    members.emplace();
    for (const auto& member : answer.members) {
      members->push_back({.id = std::string(member.member_id),
                          .instance_id = member.group_instance_id
                                             ? std::optional<std::string>(*member.group_instance_id)
                                             : std::nullopt,
                          .metadata = shared_bytes::copy_of(member.metadata)});
    }
    if (answer.skip_assignment) {
      const group_membership::identity who = membership_.who();
      co_await user_.lead_on(*std::exchange(members, std::nullopt));
      if (is_over() || membership_.who() != who) co_return;
    }
  }
  co_await sync(std::string(answer.protocol_name.value_or("")), std::move(members));
}

rt::task<void> group_session::sync(std::string protocol, std::optional<std::vector<group_peer>> members) {
  const group_membership::identity who = membership_.who();
  std::map<std::string, shared_bytes> parts;
  if (members) {
    auto led = co_await user_.lead(protocol, *std::move(members));
    if (is_over() || membership_.who() != who) co_return;
    if (!led) {
      if (may_retry(led.error().code)) {
        membership_.on_unreachable(cluster_->world().now());
        report_loss(membership_.reason());
      } else {
        fail_with(led.error());
      }
      co_return;
    }
    parts = *std::move(led);
  }
  auto to = co_await cluster_->coordinator(options_.group_id, link_use::coordinator);
  if (is_over() || membership_.who() != who) co_return;
  if (!to) {
    unreachable(to.error());
    co_return;
  }
  sync_group_request request{.group_id = options_.group_id,
                             .generation_id = who.generation,
                             .member_id = who.member_id,
                             .group_instance_id = viewed(options_.instance_id),
                             .protocol_type = options_.protocol_type,
                             .protocol_name = protocol};
  for (const auto& [id, bytes] : parts) request.assignments.push_back({.member_id = id, .assignment = bytes});
  const auto sent_at = cluster_->world().now();
  begin_round_request(*to);
  const auto got = co_await (*to)->call<sync_group_response>(std::move(request), {.timeout_ms = round_timeout_ms()});
  end_round_request();
  if (is_over() || membership_.who() != who) co_return;
  if (!got) {
    unreachable(got.error());
    co_return;
  }
  const errc code = (*got)->error_code;
  answered(code);
  auto synced = membership_.on_sync(code, cluster_->world().now());
  report_loss(membership_.reason());
  if (synced && code == errc::none) {
    membership_.on_confirmed(sent_at);
    // Heartbeats go on while the user takes its assignment.
    beat_news_.notify_all();
    if (is_over()) co_return;
    synced =
        co_await user_.joined(std::move(protocol), membership_.is_leader(), shared_bytes::copy_of((*got)->assignment));
  }
  if (!synced) fail_with(synced.error());
}

rt::task<void> group_session::heartbeat() {
  const group_membership::identity who = membership_.who();
  auto to = co_await cluster_->coordinator(options_.group_id, link_use::coordinator);
  if (is_over()) co_return;
  if (!to) {
    unreachable(to.error());
    co_return;
  }
  if (round_connection_) {
    membership_.on_heartbeat_skipped();
    co_return;
  }
  heartbeat_request request{.group_id = options_.group_id,
                            .generation_id = who.generation,
                            .member_id = who.member_id,
                            .group_instance_id = viewed(options_.instance_id)};
  const auto got = co_await (*to)->call<heartbeat_response>(std::move(request), {.timeout_ms = heartbeat_timeout_ms()});
  if (is_over()) co_return;
  if (!got) {
    unreachable(got.error());
    co_return;
  }
  answered((*got)->error_code);
  const auto now = cluster_->world().now();
  const bool was_alive = membership_.is_session_alive(now);
  const auto known = membership_.on_heartbeat((*got)->error_code, who, now);
  report_loss(known ? membership_.reason() : known.error().message);
  if (!known) {
    fail_with(known.error());
    co_return;
  }
  expire_session();
  if (!was_alive && membership_.is_session_alive(now)) user_.session_confirmed();
}

rt::task<void> group_session::leave(std::string reason, bool even_if_static) {
  const auto self = shared_from_this();
  // An id is given at once, and without it the group would go on waiting for this member.
  const auto until = later(cluster_->world().now(), goodbye_ms);
  const auto timer = cluster_->world().post_at(until, [this] { beat_news_.notify_all(); });
  while (asks_for_id_ && cluster_->world().now() < until) co_await beat_news_.wait();
  const std::string my_id = membership_.member_id();
  membership_.on_left();
  report_loss(reason);
  // The coordinator may hold a static member's request until the round ends, and nobody needs the response.
  if (const connection_ptr round = round_connection_; round && is_over() && options_.instance_id) round->close();
  if (my_id.empty() || (options_.instance_id && !even_if_static)) co_return;
  // The second attempt finds a coordinator that has moved since the last request.
  const bool has_left = co_await send_leave(my_id, reason);
  if (!has_left && cluster_->world().now() < until) co_await send_leave(my_id, reason);
}

rt::task<bool> group_session::send_leave(const std::string& member_id, const std::string& reason) {
  // Not behind a JoinGroup that waits for the other members.
  auto to = co_await cluster_->coordinator(options_.group_id, link_use::general);
  if (!to) co_return true;
  const auto version =
      (*to)->api_versions().choose(leave_group_request::api_key, leave_group_request::message_name,
                                   {leave_group_request::min_version, leave_group_request::max_stable_version});
  if (!version) co_return true;
  leave_group_request request{.group_id = options_.group_id};
  if (*version >= 3) {
    request.members = {{.member_id = member_id, .group_instance_id = viewed(options_.instance_id)}};
    if (*version >= 5) request.members.front().reason = reason;
  } else {
    request.member_id = member_id;
  }
  const auto got =
      co_await (*to)->call_at<leave_group_response>(*version, std::move(request), {.timeout_ms = goodbye_ms});
  if (got) answered((*got)->error_code);
  co_return got && !is_retriable((*got)->error_code);
}

}  // namespace moldau::client
