// The members of share groups: ShareGroupHeartbeat, session timeouts and ShareGroupDescribe.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "core/config/text.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "server/coord/group_coordinator.hpp"
#include "server/coord/share/simple_assignor.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

using wire::protocol::share_group_heartbeat_request;

constexpr std::size_t share_member_id_bytes_max = 36;
/// The heartbeat interval while an assignment is on its way, and the delay before a failed removal is retried.
constexpr std::int32_t share_pending_interval_ms = 250;
/// The time to reconnect that a member gets beyond its heartbeat interval.
constexpr std::int64_t share_reconnect_ms = 2000;

std::string_view find_share_mistake(const share_group_heartbeat_request& request) {
  if (config::trimmed(request.member_id).empty()) return "MemberId can't be empty.";
  if (request.member_id.size() > share_member_id_bytes_max) return "MemberId can't be longer than 36 characters.";
  if (config::trimmed(request.group_id).empty()) return "GroupId can't be empty.";
  if (request.rack_id && config::trimmed(*request.rack_id).empty()) return "RackId can't be empty.";
  if (request.member_epoch < leave_epoch) return "MemberEpoch is invalid.";
  if (request.member_epoch == 0 && (!request.subscribed_topic_names || request.subscribed_topic_names->empty())) {
    return "SubscribedTopicNames must be set in first request.";
  }
  return {};
}

/// The initialized partitions of the subscribed topics that exist.
stored_partitions::topics assignable_topics(const share_group& group, const metadata::image& image) {
  stored_partitions::topics out;
  for (const std::string& name : group.subscribed_topics()) {
    const metadata::topic* topic = image.find_topic(name);
    const auto found = topic == nullptr ? group.stored.initialized.end() : group.stored.initialized.find(topic->id);
    if (found != group.stored.initialized.end()) out[topic->id] = {name, found->second.partitions};
  }
  return out;
}

}  // namespace

void group_coordinator::share_heartbeat(const share_group_heartbeat_request& request, const caller& from, instant now,
                                        reply<share_heartbeat_result> done) {
  const turn here(*this, now);
  auto out = renew_share_member(request, from);
  if (!out) return done({{.error = out.error().code, .error_message = out.error().message}});
  runtime_.after_writes([this, done = std::move(done), out = *std::move(out)](errc error) mutable {
    if (error != errc::none) {
      if (out.work) abandon_share_work(*out.work);
      out = {{.error = append_error_to_response(error)}};
    }
    done(std::move(out));
  });
}

void group_coordinator::note_share_disconnect(std::string_view id, const std::string& member, instant now) {
  const turn here(*this, now);
  const auto group = require_share_group(id);
  if (!group || !(*group)->members.contains(member)) return;
  // No other member may have a killed worker's partitions, so their jobs would wait for the whole session timeout.
  const std::int64_t timeout_ms = share_settings_.heartbeat_interval.of(image(), id) + share_reconnect_ms;
  if (timeout_ms < share_settings_.session_timeout.of(image(), id))
    start_timer(timer_kind::session, (*group)->id, member, timeout_ms);
}

result<share_group*> group_coordinator::require_share_group(std::string_view id) const {
  const auto found = groups_.find(id);
  if (found != groups_.end() && found->second.share) return found->second.share.get();
  return fail(errc::group_id_not_found, found != groups_.end() ? fmt::format("Group {:.200} is not a share group.", id)
                                                               : fmt::format("Share group {:.200} not found.", id));
}

result<share_heartbeat_result> group_coordinator::renew_share_member(const share_group_heartbeat_request& request,
                                                                     const caller& from) {
  if (const std::string_view mistake = find_share_mistake(request); !mistake.empty()) {
    return fail(errc::invalid_request, std::string(mistake));
  }
  const std::string id(request.member_id);
  const bool is_joining = request.member_epoch == 0;
  const auto existing = require_share_group(request.group_id);
  if (!existing && (!is_joining || groups_.contains(request.group_id))) return std::unexpected(existing.error());
  const share_group unborn{.id = std::string(request.group_id)};
  const share_group& before = existing ? **existing : unborn;
  const auto known = before.members.find(id);
  const bool is_new = known == before.members.end();
  if (is_new && !is_joining) {
    return fail(errc::unknown_member_id, fmt::format("Member {} is not a member of group {:.200}.", id, before.id));
  }
  if (request.member_epoch == leave_epoch) {
    MOLDAU_TRY(remove_share_member(before, id, "it left"));
    return share_heartbeat_result{{.member_id = id, .member_epoch = leave_epoch}};
  }
  if (is_new && std::cmp_greater_equal(before.members.size(), share_settings_.max_size)) {
    return fail(
        errc::group_max_size_reached,
        fmt::format("The share group has reached its maximum capacity of {} members.", share_settings_.max_size));
  }
  // The response with the new epoch may have been lost.
  if (!is_joining && request.member_epoch != known->second.epoch &&
      request.member_epoch != known->second.previous_epoch) {
    return fail(errc::fenced_member_epoch, fmt::format("The member's epoch is {}, not {}. It must rejoin.",
                                                       known->second.epoch, request.member_epoch));
  }

  share_subscription wanted = is_new ? share_subscription() : known->second.subscription;
  wanted.client_id = from.client_id;
  wanted.client_host = from.client_host;
  if (request.rack_id) wanted.rack = *request.rack_id;
  if (request.subscribed_topic_names) {
    wanted.topics.clear();
    for (const std::string_view name : *request.subscribed_topic_names) wanted.topics.emplace(name);
  }
  if (is_new || wanted != known->second.subscription) {
    name_set topics = before.subscribed_topics(id);
    topics.insert(wanted.topics.begin(), wanted.topics.end());
    MOLDAU_TRY(append_now({before.subscription_record(id, wanted), before.epoch_record(topics_.hash(topics))}));
    if (is_new) log_.info("member {} joins share group {}", id, before.id);
  }

  share_group& group = **require_share_group(request.group_id);
  start_timer(timer_kind::session, group.id, id, share_settings_.session_timeout.of(image(), group.id));
  const bool was_settled = group.settled_version == topics_.topics_version();
  if (!was_settled) MOLDAU_TRY(update_share_targets(group));
  const share_member& member = group.members.at(id);
  const auto target = group.targets.find(id);
  partition_set assignment = target == group.targets.end() ? partition_set() : target->second;
  if (group.epoch > group.assignment_epoch) {
    // Until the next assignment, the target may have topics that were deleted or that the member has left.
    std::erase_if(assignment, [&](const topic_id_partition& one) {
      const metadata::topic* topic = image().find_topic(one.topic);
      return topic == nullptr || !member.subscription.topics.contains(topic->name);
    });
  }
  // A member with the previous epoch has missed the last assignment.
  const bool needs_assignment =
      request.subscribed_topic_names || request.member_epoch != member.epoch || assignment != member.assigned;
  if (member.epoch != group.assignment_epoch || assignment != member.assigned) {
    MOLDAU_TRY(append_now({group.assignment_record(id, assignment)}));
  }

  share_heartbeat_result out{{.member_id = id,
                              .member_epoch = member.epoch,
                              .heartbeat_interval_ms = share_settings_.heartbeat_interval.of(image(), group.id)}};
  if (needs_assignment) out.response.assignment = assignment;
  if (was_settled) return out;
  const stored_partitions next = with_topics_initializing(group, group.subscribed_topics());
  const bool has_work = !next.initializing.empty() || !next.deleting.empty();
  if (!has_work && group.epoch == group.assignment_epoch) {
    group.settled_version = topics_.topics_version();
    return out;
  }
  out.response.heartbeat_interval_ms = std::min(out.response.heartbeat_interval_ms, share_pending_interval_ms);
  if (has_work && now_.monotonic_ms >= std::max(group.working_until_ms, group.retry_work_at_ms)) {
    MOLDAU_TRY_ASSIGN(out.work, begin_share_work(group, next, {}));
  }
  return out;
}

result<void> group_coordinator::update_share_targets(const share_group& group) {
  const stored_partitions::topics topics = assignable_topics(group, image());
  partition_set assignable;
  for (const auto& [id, topic] : topics) {
    for (const partition_id partition : topic.partitions) assignable.insert({id, partition});
  }
  partition_set assigned;
  for (const auto& [member, target] : group.targets) assigned.insert(target.begin(), target.end());
  const std::int64_t hash = topics_.hash(group.subscribed_topics());
  if (hash != group.metadata_hash || (group.epoch <= group.assignment_epoch && assignable != assigned)) {
    MOLDAU_TRY(append_now({group.epoch_record(hash)}));
  }
  const std::int64_t age_ms = now_.wall_ms - group.assigned_at_ms;
  const bool is_too_soon = age_ms >= 0 && age_ms < share_settings_.assignment_interval.of(image(), group.id);
  // A group's first partitions don't wait for the interval.
  const bool has_first_partitions = assigned.empty() && !assignable.empty();
  if (group.epoch <= group.assignment_epoch || (is_too_soon && !has_first_partitions)) return {};
  const auto racks_of = [this](const topic_id_partition& partition) { return topics_.racks_of(partition); };
  return append_now(group.target_records(assign_simple(group, topics, racks_of), now_.wall_ms));
}

result<void> group_coordinator::remove_share_member(const share_group& group, const std::string& member,
                                                    std::string_view reason) {
  std::vector<record> records = group.member_tombstones(member);
  records.push_back(group.epoch_record(topics_.hash(group.subscribed_topics(member))));
  MOLDAU_TRY(append_now(std::move(records)));
  log_.info("member {} is removed from share group {}: {}", member, group.id, reason);
  timers_.cancel({timer_kind::session, group.id, member});
  return {};
}

void group_coordinator::expire_share_member(const share_group& group, const std::string& member) {
  if (group.members.contains(member) && !remove_share_member(group, member, "its heartbeats have stopped")) {
    start_timer(timer_kind::session, group.id, member, share_pending_interval_ms);
  }
}

void group_coordinator::apply_share(bytes_view key, std::optional<bytes_view> value) {
  wire::reader in(key.subspan(2));
  const std::string id(in.string(false));
  if (!in.ok()) return;
  if (!require_share_group(id)) {
    if (!value) return;
    erase_group(id);
    groups_[id].share = std::make_unique<share_group>(share_group{.id = id});
  }
  share_group& group = *groups_[id].share;
  if (const auto applied = group.apply(key, value); !applied) {
    log_.warn("skipping a record of share group {}: {}", id, applied.error().message);
  } else if (group.is_gone) {
    erase_group_but_offsets(id);
  }
}

described_consumer_group group_coordinator::describe_share(std::string_view id) const {
  const auto found = require_share_group(id);
  if (!found) return {.error = found.error().code, .error_message = found.error().message};
  const share_group& group = **found;
  described_consumer_group out{.state = std::string(group.state()),
                               .epoch = group.epoch,
                               .assignment_epoch = group.assignment_epoch,
                               .assignor = "simple"};
  for (const auto& [name, member] : group.members) {
    out.members.push_back({.id = name,
                           .rack = member.subscription.rack,
                           .epoch = member.epoch,
                           .client_id = member.subscription.client_id,
                           .client_host = member.subscription.client_host,
                           .topics = member.subscription.topics,
                           .assignment = topics_.describe(member.assigned)});
  }
  return out;
}

}  // namespace moldau::coord
