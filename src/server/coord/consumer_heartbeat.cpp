// ConsumerGroupHeartbeat, and the timeouts of consumer groups.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "core/config/text.hpp"
#include "core/wire/protocol/consumer_group_heartbeat_request.hpp"
#include "server/coord/consumer_reconcile.hpp"
#include "server/coord/group_coordinator.hpp"

namespace moldau::coord {
namespace {

using wire::protocol::consumer_group_heartbeat_request;

/// KIP-1082: from here on a client chooses its member id.
constexpr std::int16_t own_member_id_since = 1;
/// A member that timed out and couldn't be removed is tried again after this time.
constexpr std::int64_t removal_retry_ms = 500;

bool is_blank(std::optional<std::string_view> text) {
  return text && config::trimmed(*text).empty();
}

/// Why the request is invalid; empty if it is valid.
std::string_view find_mistake(const consumer_group_heartbeat_request& request, std::int16_t version) {
  if ((version >= own_member_id_since || request.member_epoch != 0) && is_blank(request.member_id)) {
    return "MemberId can't be empty.";
  }
  if (is_blank(request.group_id)) return "GroupId can't be empty.";
  if (is_blank(request.instance_id)) return "InstanceId can't be empty.";
  if (is_blank(request.rack_id)) return "RackId can't be empty.";
  if (request.member_epoch < static_leave_epoch) return "MemberEpoch is invalid.";
  if (request.member_epoch == static_leave_epoch && !request.instance_id) return "InstanceId can't be null.";
  if (request.member_epoch != 0) return {};
  if (request.rebalance_timeout_ms == -1) return "RebalanceTimeoutMs must be provided in first request.";
  if (!request.topic_partitions || !request.topic_partitions->empty()) {
    return "TopicPartitions must be empty when (re-)joining.";
  }
  if (!request.subscribed_topic_names && !request.subscribed_topic_regex) {
    return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
  }
  return {};
}

result<void> check_heartbeat(const consumer_group_heartbeat_request& request, std::int16_t version,
                             const std::vector<std::string>& assignors) {
  if (const std::string_view mistake = find_mistake(request, version); !mistake.empty()) {
    return fail(errc::invalid_request, std::string(mistake));
  }
  if (request.server_assignor && std::ranges::find(assignors, *request.server_assignor) == assignors.end()) {
    return fail(errc::unsupported_assignor,
                fmt::format("ServerAssignor {:.200} is not supported. Supported assignors: {}.",
                            *request.server_assignor, fmt::join(assignors, ", ")));
  }
  return {};
}

owned_partitions owned_in(const consumer_group_heartbeat_request& request) {
  if (!request.topic_partitions) return std::nullopt;
  std::vector<topic_id_partition> out;
  for (const auto& topic : *request.topic_partitions) {
    for (const partition_id partition : topic.partitions) out.push_back({topic.topic_id, partition});
  }
  return out;
}

result<void> check_member_epoch(const consumer_assignment& current, std::int32_t epoch, const owned_partitions& owned) {
  if (epoch == current.epoch) return {};
  // The response with the new epoch may have been lost.
  const auto is_assigned = [&](const topic_id_partition& one) { return current.assigned.contains(one); };
  if (epoch < current.epoch && epoch == current.previous_epoch && owned && std::ranges::all_of(*owned, is_assigned)) {
    return {};
  }
  return fail(errc::fenced_member_epoch,
              fmt::format("The member's epoch is {}, not {}. It must abandon all its partitions and rejoin.",
                          current.epoch, epoch));
}

/// A heartbeat leaves out the fields that haven't changed.
consumer_subscription updated_subscription(const consumer_member* member,
                                           const consumer_group_heartbeat_request& request, const caller& from) {
  consumer_subscription out = member == nullptr ? consumer_subscription() : member->subscription;
  if (request.instance_id) out.instance_id = *request.instance_id;
  // A static member's successor may have no rack.
  if (request.rack_id || request.member_epoch == 0) out.rack = request.rack_id;
  if (request.rebalance_timeout_ms != -1) out.rebalance_timeout_ms = request.rebalance_timeout_ms;
  if (request.server_assignor) out.assignor = *request.server_assignor;
  if (request.subscribed_topic_regex) out.regex = *request.subscribed_topic_regex;
  if (request.subscribed_topic_names) {
    out.topics.clear();
    for (const std::string_view name : *request.subscribed_topic_names) out.topics.emplace(name);
  }
  out.client_id = from.client_id;
  out.client_host = from.client_host;
  out.classic_protocols.clear();
  return out;
}

/// A client sends all fields when it joins, and after an error.
bool is_full(const consumer_group_heartbeat_request& request) {
  return request.rebalance_timeout_ms != -1 && (request.subscribed_topic_names || request.subscribed_topic_regex) &&
         request.topic_partitions;
}

}  // namespace

void group_coordinator::consumer_heartbeat(const consumer_group_heartbeat_request& request, const caller& from,
                                           const topic_rights& rights, instant now,
                                           reply<consumer_heartbeat_result> done) {
  const turn here(*this, now);
  if (const auto valid = check_heartbeat(request, from.api_version, consumer_settings_.assignors); !valid) {
    return done({.error = valid.error().code, .error_message = valid.error().message});
  }
  auto out = request.member_epoch < 0 ? leave_consumer_group(request) : renew_consumer(request, from, rights);
  if (!out) return done({.error = out.error().code, .error_message = out.error().message});
  // A member must not act on state that a new coordinator may lack.
  runtime_.after_writes([done = std::move(done), out = *std::move(out)](errc error) mutable {
    if (error != errc::none) out = {.error = append_error_to_response(error)};
    done(std::move(out));
  });
}

result<consumer_group*> group_coordinator::require_consumer_group(std::string_view id) {
  if (consumer_group* group = consumer(id)) return group;
  return fail(errc::group_id_not_found, groups_.contains(id) ? fmt::format("Group {:.200} is not a consumer group.", id)
                                                             : fmt::format("Consumer group {:.200} not found.", id));
}

result<consumer_heartbeat_result> group_coordinator::renew_consumer(const consumer_group_heartbeat_request& request,
                                                                    const caller& from, const topic_rights& rights) {
  const bool is_joining = request.member_epoch == 0;
  const auto existing = require_consumer_group(request.group_id);
  const bool is_other_type = find_streams(request.group_id) != nullptr || require_share_group(request.group_id);
  if (!existing && (!is_joining || is_other_type)) return std::unexpected(existing.error());
  // A new group takes its place only once its records are in the log.
  auto created = existing ? nullptr : std::make_unique<consumer_group>(std::string(request.group_id));
  consumer_group& group = existing ? **existing : *created;
  const std::int32_t epoch_before = group.epoch();
  consumer_edit edit(group);
  consumer_reconciler steps(edit, topics_, consumer_settings_, now_.wall_ms);
  if (const classic_group* old = find_classic(request.group_id)) MOLDAU_TRY(upgrade(*old, edit, steps));

  const std::string id = request.member_id.empty() ? new_consumer_id() : std::string(request.member_id);
  const owned_partitions owned = owned_in(request);
  if (is_joining) {
    MOLDAU_TRY(admit_consumer(group, steps, id, request.instance_id, false));
  } else {
    MOLDAU_TRY_ASSIGN(const consumer_member* known, group.identify(id, request.instance_id));
    MOLDAU_TRY(check_member_epoch(known->current, request.member_epoch, owned));
  }
  MOLDAU_TRY(steps.subscribe(id, updated_subscription(group.find(id), request, from), rights));
  steps.update_epoch();
  steps.update_target();
  const consumer_member& member = *group.find(id);
  const consumer_assignment before = member.current;
  steps.reconcile(id, owned);
  MOLDAU_TRY(store(edit));

  if (created) install_consumer_group(std::move(created));
  if (group.epoch() != epoch_before) {
    note_rebalance(group.id(),
                   {is_joining ? rebalance_reason::joined : rebalance_reason::subscription, id,
                    member.subscription.client_id, member.subscription.client_host},
                   group.members().size() > 1);
  }
  reset_session(group, member);
  // Left from the member's time with the classic protocol.
  timers_.cancel({timer_kind::join, group.id(), id});
  timers_.cancel({timer_kind::sync, group.id(), id});
  if (member.current.state != member_state::unrevoked) {
    timers_.cancel({timer_kind::revocation, group.id(), id});
  } else if (member.current != before) {
    start_timer(timer_kind::revocation, group.id(), id, member.subscription.rebalance_timeout_ms);
  }
  consumer_heartbeat_result out{
      .member_id = id,
      .member_epoch = member.current.epoch,
      .heartbeat_interval_ms = consumer_settings_.heartbeat_interval.of(topics_.image(), group.id())};
  if (is_full(request) || member.current.assigned != before.assigned) {
    partition_set& assignment = out.assignment.emplace();
    for (const auto& [partition, epoch] : member.current.assigned) assignment.insert(assignment.end(), partition);
  }
  return out;
}

result<void> group_coordinator::admit_consumer(const consumer_group& group, consumer_reconciler& steps,
                                               const std::string& id, std::optional<std::string_view> instance,
                                               bool is_classic) {
  const consumer_member* holder = instance ? group.find_static(*instance) : nullptr;
  const bool is_known = group.find(id) != nullptr;
  if (holder == nullptr) {
    if (is_known || group.members().size() < static_cast<std::size_t>(consumer_settings_.max_size)) {
      log_.info("member {} joins consumer group {}", id, group.id());
      return {};
    }
    return fail(
        errc::group_max_size_reached,
        fmt::format("The consumer group has reached its maximum capacity of {} members.", consumer_settings_.max_size));
  }
  // The classic protocol has no way to release an instance id. The holder itself joins again after a lost response.
  const bool is_released = holder->current.epoch == static_leave_epoch || is_classic ||
                           holder->subscription.is_classic() || holder->id == id;
  if (!is_released || (is_known && holder->id != id)) {
    return fail(errc::unreleased_instance_id,
                fmt::format("Instance id {:.200} is in use by member {:.200}.", *instance, holder->id));
  }
  log_.info("member {} takes the place of instance {} in consumer group {}", id, *instance, group.id());
  steps.replace_member(*holder, id);
  return {};
}

result<consumer_heartbeat_result> group_coordinator::leave_consumer_group(
    const consumer_group_heartbeat_request& request) {
  MOLDAU_TRY_ASSIGN(consumer_group* const group, require_consumer_group(request.group_id));
  MOLDAU_TRY_ASSIGN(const consumer_member* const member, group->identify(request.member_id, request.instance_id));
  if (request.member_epoch == static_leave_epoch) {
    // Its partitions wait for its successor until its session ends.
    consumer_assignment parked = member->current;
    parked.epoch = static_leave_epoch;
    parked.revoking.clear();
    for (auto& [partition, epoch] : parked.assigned) epoch = 0;
    consumer_edit edit(*group);
    edit.set_current(request.member_id, parked);
    MOLDAU_TRY(store(edit));
    timers_.cancel({timer_kind::revocation, group->id(), member->id});
  } else {
    MOLDAU_TRY(remove_consumers(*group, {member->id}, rebalance_reason::left, "it left"));
  }
  return consumer_heartbeat_result{.member_id = std::string(request.member_id), .member_epoch = request.member_epoch};
}

result<void> group_coordinator::remove_consumers(consumer_group& group, const name_set& members, rebalance_reason kind,
                                                 std::string_view reason) {
  const std::string id = group.id();
  rebalance_cause cause{.reason = kind};
  if (const consumer_member* first = members.empty() ? nullptr : group.find(*members.begin()))
    cause = {kind, first->id, first->subscription.client_id, first->subscription.client_host};
  std::unique_ptr<classic_group> downgraded;
  {
    consumer_edit edit(group);
    consumer_reconciler steps(edit, topics_, consumer_settings_, now_.wall_ms);
    for (const std::string& member : members) steps.remove_member(member);
    steps.update_epoch();
    downgraded = downgrade(edit);
    MOLDAU_TRY(store(edit));
  }
  for (const std::string& member : members) {
    log_.info("member {} is removed from consumer group {}: {}", member, id, reason);
    cancel_member_timers(id, member);
  }
  if (downgraded) {
    install_classic_group(std::move(downgraded), true);
  } else {
    note_rebalance(id, std::move(cause), !group.members().empty());
  }
  return {};
}

void group_coordinator::expire_consumer(consumer_group& group, const timer_key& due) {
  if (group.find(due.member) == nullptr) return;
  const std::string_view reason = due.kind == timer_kind::session      ? "it sent no heartbeat in its session timeout"
                                  : due.kind == timer_kind::revocation ? "it didn't give up its partitions in time"
                                                                       : "it didn't join again in time";
  const auto kind =
      due.kind == timer_kind::session ? rebalance_reason::session_timeout : rebalance_reason::rebalance_timeout;
  if (const auto removed = remove_consumers(group, {due.member}, kind, reason); !removed) {
    log_.debug("cannot remove member {} of group {} yet: {}", due.member, due.group, removed.error().message);
    start_timer(due.kind, due.group, due.member, removal_retry_ms);
  }
}

result<void> group_coordinator::store(consumer_edit& edit) {
  if (edit.records().empty()) return {};
  MOLDAU_TRY(append_now(edit.records(), {.apply = false}));
  edit.keep();
  return {};
}

result<void> group_coordinator::append_now(std::vector<record> records, runtime::write_options options) {
  // An append fails before `flush` returns. Once it has succeeded the change stays, however long its commit takes.
  const auto failure = std::make_shared<errc>(errc::none);
  runtime_.write(std::move(records), options, [failure](errc error) { *failure = error; });
  runtime_.flush();
  if (*failure == errc::none) return {};
  return fail(append_error_to_response(*failure),
              *failure == errc::record_list_too_large
                  ? "The group's records exceed max.message.bytes of __consumer_offsets."
                  : fmt::format("The group's records can't be written: {}.", moldau::name(*failure)));
}

void group_coordinator::reset_session(const consumer_group& group, const consumer_member& member) {
  start_timer(timer_kind::session, group.id(), member.id,
              member.subscription.is_classic() ? member.subscription.classic_session_timeout_ms
                                               : consumer_settings_.session_timeout.of(topics_.image(), group.id()));
}

void group_coordinator::start_consumer_timers(const consumer_group& group) {
  for (const auto& [id, member] : group.members()) {
    reset_session(group, member);
    if (member.current.revoking.empty() || member.subscription.is_classic()) continue;
    start_timer(timer_kind::revocation, group.id(), id, member.subscription.rebalance_timeout_ms);
  }
}

void group_coordinator::cancel_member_timers(const std::string& group, const std::string& member) {
  for (const timer_kind kind : {timer_kind::session, timer_kind::join, timer_kind::sync, timer_kind::revocation}) {
    timers_.cancel({kind, group, member});
  }
}

std::string group_coordinator::new_consumer_id() {
  std::array<std::byte, 16> bytes{};
  for (std::byte& one : bytes) one = static_cast<std::byte>(options_.random());
  return uuid(bytes).to_string();
}

}  // namespace moldau::coord
