// StreamsGroupHeartbeat, and the timeouts of streams groups.
//
// A heartbeat appends up to three batches: the member with the group's epoch, the target, and the member's assignment.
// The group is valid after each of them, so a refused append needs no undo.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/wire/coordinator/group_metadata_key.hpp"
#include "core/wire/protocol/streams_group_heartbeat_request.hpp"
#include "server/coord/group_coordinator.hpp"
#include "server/coord/streams/streams_records.hpp"
#include "server/coord/streams/streams_request.hpp"
#include "server/coord/streams/streams_response.hpp"

namespace moldau::coord {
namespace {

/// A member that timed out and couldn't be removed is tried again after this time.
constexpr std::int64_t streams_removal_retry_ms = 500;

/// A record's epoch may be any number.
streams_epoch raised(streams_epoch epoch) {
  epoch.value = std::clamp(epoch.value, 1, INT32_MAX - 1) + 1;
  return epoch;
}

result<const streams_member*> require_streams_member(const streams_group& group, std::string_view member) {
  if (const streams_member* found = group.find(member)) return found;
  return fail(errc::unknown_member_id,
              fmt::format("Member {:.200} is not a member of group {:.200}.", member, group.id()));
}

/// Only the member that has an instance id may use it, until it has left.
result<void> check_streams_instance(const streams_group& group, const streams_request& request) {
  if (!request.message.instance_id) return {};
  const std::string_view instance = *request.message.instance_id;
  const std::string* const owner = group.find_instance(instance);
  if (owner == nullptr ? request.topology.has_value() : *owner == request.message.member_id) return {};
  if (owner == nullptr) return fail(errc::unknown_member_id, fmt::format("Instance id {:.200} is unknown.", instance));
  if (!request.topology || group.find(request.message.member_id) != nullptr) {
    return fail(errc::fenced_instance_id,
                fmt::format("Instance id {:.200} belongs to member {:.200}.", instance, *owner));
  }
  if (group.find(*owner)->current.is_away()) return {};
  return fail(errc::unreleased_instance_id,
              fmt::format("Instance id {:.200} belongs to member {:.200} until it leaves or its session ends.",
                          instance, *owner));
}

/// The id of the static member whose place an admitted request takes.
std::optional<std::string> replaced_streams_member(const streams_group& group, const streams_request& request) {
  const std::string* const owner =
      request.message.instance_id ? group.find_instance(*request.message.instance_id) : nullptr;
  if (owner == nullptr || *owner == request.message.member_id) return std::nullopt;
  return *owner;
}

/// Whether an assignor would treat both alike.
bool are_assigned_alike(const streams_member_metadata& a, const streams_member_metadata& b) {
  return a.process_id == b.process_id && a.rack == b.rack && a.tags == b.tags && a.topology_epoch == b.topology_epoch;
}

/// Whether the request's topology becomes the group's.
result<bool> brings_new_topology(const streams_group& group, const streams_request& request) {
  const std::optional<streams_topology>& stored = group.state().topology;
  if (!request.topology) {
    if (stored) return false;
    return fail(errc::fenced_member_epoch, "The group has no topology. The member must rejoin, and send its own.");
  }
  if (stored == request.topology) return false;
  if (!stored || group.is_empty()) return true;
  if (request.topology->epoch < stored->epoch) return false;
  return fail(errc::invalid_request,
              fmt::format("The member's topology differs from that of group {:.200}. Stop all instances with the old "
                          "topology, and start this one when the group is empty.",
                          group.id()));
}

}  // namespace

void group_coordinator::streams_heartbeat(const wire::protocol::streams_group_heartbeat_request& message,
                                          const caller& from, instant now, reply<streams_heartbeat_result> done) {
  const turn here(*this, now);
  const auto request = streams_request::parse(message, from);
  if (!request) return done({.error = request.error().code, .error_message = request.error().message});
  auto out = message.member_epoch < 0 ? leave_streams_group(*request) : renew_streams_member(*request);
  if (!out) return done({.error = out.error().code, .error_message = out.error().message});
  // A member must not act on state that a new coordinator may lack.
  runtime_.after_writes([done = std::move(done), out = *std::move(out)](errc error) mutable {
    if (error != errc::none) out = {.error = append_error_to_response(error)};
    done(std::move(out));
  });
}

result<streams_group*> group_coordinator::require_streams_group(std::string_view id) const {
  const auto found = groups_.find(id);
  if (found != groups_.end() && found->second.streams) return found->second.streams.get();
  if (found == groups_.end())
    return fail(errc::group_id_not_found, fmt::format("Streams group {:.200} not found.", id));
  return fail(errc::group_id_not_found, fmt::format("Group {:.200} is not a streams group.", id));
}

result<streams_heartbeat_result> group_coordinator::renew_streams_member(const streams_request& request) {
  const std::string id(request.message.member_id);
  MOLDAU_TRY_ASSIGN(const std::shared_ptr<const topology_plan> plan, store_streams_member(request));
  streams_group& group = **require_streams_group(request.message.group_id);
  MOLDAU_ASSERT(group.state().topology && group.find(id) != nullptr);
  start_timer(timer_kind::session, group.id(), id, streams_settings_.session_timeout.of(image(), group.id()));
  streams_group::transient_state& transient = group.transient();
  if (request.message.shutdown_application && !transient.shutdown_requester) transient.shutdown_requester = id;

  streams_heartbeat_result out{.member_id = id,
                               .heartbeat_interval_ms = streams_settings_.heartbeat_interval.of(image(), group.id()),
                               .topics_to_create = next_topics_to_create(*plan)};
  add_group_statuses(out, group, *plan);
  MOLDAU_TRY(update_streams_target(group, *plan, out.statuses));
  MOLDAU_TRY_ASSIGN(const bool has_new_tasks, reconcile_streams_member(group, request));

  const streams_assignment& current = group.find(id)->current;
  out.member_epoch = current.epoch;
  if (request.reported && *request.reported == tasks_in(current.assigned)) {
    transient.confirmed_members.insert(id);
  } else if (request.reported) {
    transient.confirmed_members.erase(id);
  }
  // A response may have been lost, so the assignment is repeated until the member has reported it as its own.
  const bool is_unconfirmed = !transient.confirmed_members.contains(id);
  const bool has_old_epoch = request.message.member_epoch != current.epoch;
  if (has_new_tasks || request.topology || (is_unconfirmed && (!request.reported || has_old_epoch))) {
    out.tasks = tasks_in(current.assigned);
  }
  out.endpoints_epoch = group.endpoints_epoch();
  if (out.endpoints_epoch != request.message.endpoint_information_epoch) {
    out.endpoints = endpoints_of(group.state(), image());
  }
  return out;
}

result<void> group_coordinator::admit_streams_member(const streams_group& group, const streams_request& request) const {
  MOLDAU_TRY(check_streams_instance(group, request));
  if (!request.topology) {
    MOLDAU_TRY_ASSIGN(const streams_member* member, require_streams_member(group, request.message.member_id));
    return request.check_epoch(member->current);
  }
  const bool has_room = std::cmp_less(group.state().members.size(), streams_settings_.max_size);
  if (has_room || group.find(request.message.member_id) != nullptr || replaced_streams_member(group, request))
    return {};
  return fail(errc::group_max_size_reached,
              fmt::format("The group has {} members, which is group.streams.max.size.", group.state().members.size()));
}

result<std::shared_ptr<const topology_plan>> group_coordinator::store_streams_member(const streams_request& request) {
  const std::string group_id(request.message.group_id);
  const std::string_view id = request.message.member_id;
  std::vector<record> records;
  const auto existing = require_streams_group(group_id);
  if (!existing && !request.topology) return std::unexpected(existing.error());
  if (!existing && groups_.contains(group_id)) {
    const classic_group* old = find_classic(group_id);
    if (old == nullptr || !old->is(classic_state::empty)) {
      const std::string_view advice = old == nullptr ? "" : " It can become one when its classic members have stopped.";
      return fail(errc::group_id_not_found, existing.error().message + std::string(advice));
    }
    // An empty classic group makes way, and its offsets stay.
    records.push_back({encode_key(wire::coordinator::group_metadata_key{.group = group_id}), std::nullopt});
  }
  // Stands in for a new group until its records are applied.
  streams_group blank(group_id);
  streams_group& group = existing ? **existing : blank;
  MOLDAU_TRY(admit_streams_member(group, request));
  MOLDAU_TRY_ASSIGN(const bool is_new_topology, brings_new_topology(group, request));
  const streams_topology& topology = is_new_topology ? *request.topology : *group.state().topology;
  // The group's own plan stays until the new topology is stored.
  streams_group::transient_state& planned = (is_new_topology ? blank : group).transient();
  if (!planned.plan || planned.plan_version != topics_.topics_version()) {
    MOLDAU_TRY_ASSIGN(topology_plan fresh, plan_topology(topology, image()));
    planned.plan = std::make_shared<const topology_plan>(std::move(fresh));
    planned.plan_version = topics_.topics_version();
    planned.metadata_hash = topics_.hash(topology.required_topics());
  }
  const std::shared_ptr<const topology_plan> plan = planned.plan;
  const streams_member* known = group.find(id);
  if (known != nullptr) MOLDAU_TRY(request.check_tasks(*plan, known->current));

  const streams_member_metadata metadata =
      request.updated(known == nullptr ? streams_member_metadata() : known->metadata);
  const std::optional<std::string> replaced = replaced_streams_member(group, request);
  if (replaced) {
    MOLDAU_ASSERT(records.empty() && known == nullptr);
    records = streams_records::member_tombstones(group_id, *replaced);
  }
  if (known == nullptr || metadata != known->metadata)
    records.push_back(streams_records::of_member(group_id, id, metadata));
  if (known == nullptr) records.push_back(streams_records::of_current(group_id, id, {}));
  // The successor takes over the target, and gets its tasks as any member does: it may run in another process.
  if (replaced) records.push_back(streams_records::of_target(group_id, id, group.state().target_of(*replaced)));
  if (is_new_topology) records.push_back(request.topology_record());
  const streams_epoch epoch{.value = group.state().epoch.value,
                            .metadata_hash = planned.metadata_hash,
                            .validated_topology_epoch = plan->obstacle ? -1 : topology.epoch,
                            .standbys = streams_settings_.standbys.of(image(), group_id)};
  if (records.empty() && epoch == group.state().epoch) return plan;
  // A static member's restart needs no new assignment.
  const bool is_restart = replaced && are_assigned_alike(group.find(*replaced)->metadata, metadata);
  const bool rebalances = !is_restart || is_new_topology || epoch != group.state().epoch;
  if (rebalances) records.push_back(streams_records::of_epoch(group_id, raised(epoch)));
  const bool was_empty = group.is_empty();
  MOLDAU_TRY(append_now(std::move(records)));

  if (rebalances) {
    note_rebalance(group_id,
                   {known == nullptr ? rebalance_reason::joined : rebalance_reason::subscription, std::string(id),
                    metadata.client_id, metadata.client_host},
                   !was_empty);
  }
  if (replaced) cancel_member_timers(group_id, *replaced);
  if (known == nullptr) log_.info("member {} joins streams group {}", id, group_id);
  if (plan->obstacle) log_.info("streams group {} isn't ready: {}", group_id, plan->obstacle->detail);
  const std::int32_t delay_ms = streams_settings_.initial_delay.of(image(), group_id);
  if (was_empty && delay_ms > 0) start_timer(timer_kind::join, group_id, {}, delay_ms);
  return plan;
}

result<void> group_coordinator::update_streams_target(const streams_group& group, const topology_plan& plan,
                                                      std::vector<streams_status>& statuses) {
  const streams_state& state = group.state();
  if (state.target_epoch >= state.epoch.value) return {};
  const std::int64_t interval_ms = streams_settings_.assignment_interval.of(image(), group.id());
  // A time in the future comes from another coordinator's clock, and must not hold the group up.
  const bool is_too_soon = state.target_wall_ms > now_.wall_ms - interval_ms && state.target_wall_ms <= now_.wall_ms;
  const bool is_starting = timers_.contains({timer_kind::join, group.id(), {}});
  if (!is_too_soon && !is_starting) return append_now(next_streams_target(group, plan, now_.wall_ms));
  statuses.push_back(
      {streams_status::kind::assignment_delayed,
       fmt::format("The assignment waits for {}.", is_starting ? streams_settings_.initial_delay.property
                                                               : streams_settings_.assignment_interval.property)});
  return {};
}

result<bool> group_coordinator::reconcile_streams_member(const streams_group& group, const streams_request& request) {
  const std::string id(request.message.member_id);
  const streams_member& member = *group.find(id);
  if (member.current.has_reached(group.state().target_epoch)) return false;
  const streams_assignment next = next_streams_assignment(group, id, request.reported);
  if (next == member.current) return false;
  for (const auto& [task, epoch] : next.assigned) {
    MOLDAU_ASSERT(task.role != task_role::active || member.current.holds(task) || group.holders_of(task).empty());
  }
  const bool has_new_tasks = next.assigned != member.current.assigned;
  MOLDAU_TRY(append_now({streams_records::of_current(group.id(), id, next)}));
  if (next.revoking.empty()) {
    timers_.cancel({timer_kind::revocation, group.id(), id});
  } else {
    start_timer(timer_kind::revocation, group.id(), id, member.metadata.rebalance_timeout_ms);
  }
  return has_new_tasks;
}

result<streams_heartbeat_result> group_coordinator::leave_streams_group(const streams_request& request) {
  const std::string id(request.message.member_id);
  MOLDAU_TRY_ASSIGN(streams_group* const group, require_streams_group(request.message.group_id));
  MOLDAU_TRY(check_streams_instance(*group, request));
  MOLDAU_TRY_ASSIGN(const streams_member* const member, require_streams_member(*group, id));
  std::optional<std::string>& requester = group->transient().shutdown_requester;
  if (request.message.shutdown_application && !requester) requester = id;
  if (request.message.member_epoch == static_leave_epoch) {
    streams_assignment away{.epoch = static_leave_epoch, .previous_epoch = member->current.previous_epoch};
    // As in Kafka's records: a successor there inherits these epochs, and begins at epoch 0.
    for (const auto& [task, epoch] : member->current.assigned) away.assigned.emplace(task, 0);
    MOLDAU_TRY(append_now({streams_records::of_current(group->id(), id, away)}));
    timers_.cancel({timer_kind::revocation, group->id(), id});
  } else {
    MOLDAU_TRY(remove_streams_member(*group, id, rebalance_reason::left, "it left"));
  }
  return streams_heartbeat_result{.member_id = id, .member_epoch = request.message.member_epoch};
}

result<void> group_coordinator::remove_streams_member(const streams_group& group, const std::string& member,
                                                      rebalance_reason kind, std::string_view reason) {
  const std::string& id = group.id();
  rebalance_cause cause{kind, member};
  if (const streams_member* known = group.find(member))
    cause = {kind, member, known->metadata.client_id, known->metadata.client_host};
  std::vector<record> records = streams_records::member_tombstones(id, member);
  // The epoch comes first, so that the group stays even if this member's records are all that it has.
  records.insert(records.begin(), streams_records::of_epoch(id, raised(group.state().epoch)));
  MOLDAU_TRY(append_now(std::move(records)));
  log_.info("member {} is removed from streams group {}: {}", member, id, reason);
  note_rebalance(id, std::move(cause), !group.is_empty());
  cancel_member_timers(id, member);
  return {};
}

void group_coordinator::expire_streams_member(const streams_group& group, const timer_key& due) {
  // After the initial delay, the next heartbeat computes the target.
  if (due.kind == timer_kind::join || group.find(due.member) == nullptr) return;
  const std::string_view reason = due.kind == timer_kind::session ? "it sent no heartbeat in its session timeout"
                                                                  : "it didn't give up its tasks in time";
  const auto kind =
      due.kind == timer_kind::session ? rebalance_reason::session_timeout : rebalance_reason::rebalance_timeout;
  if (const auto removed = remove_streams_member(group, due.member, kind, reason); !removed) {
    log_.debug("cannot remove member {} of group {} yet: {}", due.member, due.group, removed.error().message);
    start_timer(due.kind, due.group, due.member, streams_removal_retry_ms);
  }
}

void group_coordinator::start_streams_timers(const streams_group& group) {
  for (const auto& [id, member] : group.state().members) {
    start_timer(timer_kind::session, group.id(), id, streams_settings_.session_timeout.of(image(), group.id()));
    if (member.current.revoking.empty()) continue;
    start_timer(timer_kind::revocation, group.id(), id, member.metadata.rebalance_timeout_ms);
  }
}

const streams_group* group_coordinator::find_streams(std::string_view group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second.streams.get();
}

described_streams_group group_coordinator::describe_streams(std::string_view id) const {
  const auto group = require_streams_group(id);
  if (!group) return {.error = group.error().code, .error_message = group.error().message};
  described_streams_group out{.state = (*group)->state()};
  if (!out.state.topology) return out;
  if (auto plan = plan_topology(*out.state.topology, image())) out.partitions = std::move(plan->partitions);
  return out;
}

void group_coordinator::apply_streams(bytes_view key, std::optional<bytes_view> value, offset at) {
  wire::reader in(key.subspan(2));
  const std::string id(in.string(false));
  if (!in.ok()) return;
  const auto existing = require_streams_group(id);
  if (!existing && !value) return;
  auto created = existing ? nullptr : std::make_unique<streams_group>(id);
  streams_group& group = existing ? **existing : *created;
  if (const auto applied = group.apply(key, value, at); !applied) {
    log_.warn("skipping a record of streams group {}: {}", id, applied.error().message);
  }
  if (group.is_gone()) {
    if (existing) erase_group_but_offsets(id);
  } else if (created) {
    // It replaces the simple group that earlier offsets have made.
    erase_group(id);
    groups_[id].streams = std::move(created);
  }
}

}  // namespace moldau::coord
