// Classic members in a consumer group, and a live group's change from one protocol to the other.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "core/wire/coordinator/group_metadata_key.hpp"
#include "core/wire/protocol/consumer_protocol_assignment.hpp"
#include "core/wire/protocol/consumer_protocol_subscription.hpp"
#include "core/wire/reader.hpp"
#include "server/coord/consumer_reconcile.hpp"
#include "server/coord/group_coordinator.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

using wire::protocol::consumer_protocol_assignment;
using wire::protocol::consumer_protocol_subscription;

constexpr std::string_view embedded_protocol_type = "consumer";

/// The version that a classic member's subscription or assignment begins with. Newer ones only add fields at the end.
template <typename Message>
std::int16_t embedded_version(wire::reader& in) {
  return std::min(in.i16(), Message::max_version);
}

template <typename Message>
result<Message> decode_embedded(bytes_view bytes) {
  wire::reader in(bytes);
  const std::int16_t version = embedded_version<Message>(in);
  return Message::decode(in, version);
}

template <typename Topics>
std::vector<topic_id_partition> with_topic_ids(const Topics& topics, const metadata::image& image) {
  std::vector<topic_id_partition> out;
  for (const auto& one : topics) {
    const metadata::topic* topic = image.find_topic(one.topic);
    if (topic == nullptr) continue;
    for (const partition_id partition : one.partitions) out.push_back({topic->id, partition});
  }
  return out;
}

/// In the version of the member's subscription.
shared_bytes encode_assigned(const consumer_member& member, const metadata::image& image) {
  consumer_protocol_assignment message;
  auto& topics = message.assigned_partitions;
  for (const auto& [one, epoch] : member.current.assigned) {
    const metadata::topic* topic = image.find_topic(one.topic);
    if (topic == nullptr) continue;
    if (topics.empty() || topics.back().topic != topic->name) topics.push_back({.topic = topic->name});
    topics.back().partitions.push_back(one.partition);
  }
  wire::reader in(member.subscription.classic_protocols.front().metadata);
  return encode_value(message, std::max<std::int16_t>(embedded_version<consumer_protocol_assignment>(in), 0));
}

void take_topics_and_rack(const consumer_protocol_subscription& from, consumer_subscription& into) {
  for (const std::string_view name : from.topics) into.topics.emplace(name);
  if (from.rack_id && !from.rack_id->empty()) into.rack = *from.rack_id;
}

/// Whether one of the protocols is supported by all classic members.
bool shares_protocol(const consumer_group& group, const std::vector<member_protocol>& offered) {
  return std::ranges::any_of(offered, [&](const member_protocol& one) {
    return std::ranges::all_of(group.members(), [&](const auto& entry) {
      const auto& theirs = entry.second.subscription.classic_protocols;
      return theirs.empty() || std::ranges::find(theirs, one.name, &member_protocol::name) != theirs.end();
    });
  });
}

result<const consumer_member*> find_classic_member(const consumer_group& group, std::string_view id,
                                                   std::optional<std::string_view> instance, std::int32_t generation) {
  MOLDAU_TRY_ASSIGN(const consumer_member* const member, group.identify(id, instance));
  if (!member->subscription.is_classic()) return fail(errc::unknown_member_id);
  if (member->current.epoch != generation) return fail(errc::illegal_generation);
  return member;
}

bool are_awaited_partitions_free(const consumer_group& group, const consumer_member& member) {
  return std::ranges::none_of(group.target_of(member.id), [&](const topic_id_partition& one) {
    return !member.current.assigned.contains(one) && group.is_owned(one);
  });
}

/// A classic member as a consumer group sees it.
struct upgraded_member {
  std::string_view id;
  consumer_subscription subscription = {};
  partition_set assigned = {};
  /// The partitions that it had when it last joined.
  std::vector<topic_id_partition> claimed = {};
};

/// Errors: the reason why the group can't be upgraded.
result<upgraded_member> read_classic_member(const classic_group& group, const classic_member& member,
                                            const metadata::image& image) {
  const auto malformed = [] { return fail(errc::malformed, "the embedded consumer protocol is malformed"); };
  shared_bytes metadata = member.metadata_of(group.protocol_name().value_or(""));
  // A member that joined after the last generation may not have that generation's protocol.
  if (metadata.empty()) metadata = member.protocols.front().metadata;
  const auto subscription = decode_embedded<consumer_protocol_subscription>(metadata);
  if (!subscription) return malformed();
  upgraded_member out{.id = member.id,
                      .subscription = {.instance_id = member.instance_id,
                                       .client_id = member.client_id,
                                       .client_host = member.client_host,
                                       .rebalance_timeout_ms = member.rebalance_timeout_ms,
                                       .classic_protocols = member.protocols,
                                       .classic_session_timeout_ms = member.session_timeout_ms},
                      .claimed = with_topic_ids(subscription->owned_partitions, image)};
  take_topics_and_rack(*subscription, out.subscription);
  if (member.assignment.empty()) return out;
  const auto assignment = decode_embedded<consumer_protocol_assignment>(member.assignment);
  if (!assignment) return malformed();
  if (assignment->user_data && !assignment->user_data->empty()) {
    return fail(errc::malformed, "an unsupported custom assignor is in use. Switch to a default assignor first");
  }
  for (const topic_id_partition& one : with_topic_ids(assignment->assigned_partitions, image)) out.assigned.insert(one);
  return out;
}

/// Errors: the reason why the group can't be upgraded.
result<std::vector<upgraded_member>> read_classic_members(const classic_group& group, const consumer_settings& settings,
                                                          const metadata::image& image) {
  const auto refuse = [](std::string why) { return fail(errc::group_id_not_found, std::move(why)); };
  if (!settings.may_upgrade) return refuse("online upgrade is disabled");
  if (!group.uses_consumer_protocol()) return refuse("the group does not use the consumer embedded protocol");
  if (group.members().size() > static_cast<std::size_t>(settings.max_size)) {
    return refuse("the group size exceeds the consumer group maximum size");
  }
  std::vector<upgraded_member> out;
  partition_set taken;
  for (const auto& [id, member] : group.members()) {
    MOLDAU_TRY_ASSIGN(upgraded_member one, read_classic_member(group, member, image));
    for (const topic_id_partition& partition : one.assigned) {
      if (!taken.insert(partition).second) return refuse("its assignor gave a partition to two members");
    }
    out.push_back(std::move(one));
  }
  // In the middle of a cooperative rebalance, a member still reads partitions that its assignment no longer has.
  for (upgraded_member& one : out) {
    for (const topic_id_partition& partition : one.claimed) {
      if (taken.insert(partition).second) one.assigned.insert(partition);
    }
  }
  return out;
}

}  // namespace

result<void> group_coordinator::upgrade(const classic_group& old, consumer_edit& edit, consumer_reconciler& steps) {
  edit.add({encode_key(wire::coordinator::group_metadata_key{.group = old.id()}), std::nullopt});
  if (old.members().empty()) return {};
  const auto members = read_classic_members(old, consumer_settings_, topics_.image());
  if (!members) {
    return fail(errc::group_id_not_found,
                fmt::format("Cannot upgrade classic group {:.200} to consumer group because {}.", old.id(),
                            members.error().message));
  }
  const std::int32_t epoch = std::max(old.generation(), 0);
  for (const upgraded_member& one : *members) edit.set_subscription(one.id, one.subscription);
  edit.set_epoch(epoch, topics_.hash(edit.group().subscribed_topics()));
  for (const upgraded_member& one : *members) edit.set_target(one.id, one.assigned);
  edit.set_assignment_epoch(epoch, 0);
  for (const upgraded_member& one : *members) {
    consumer_assignment current{.epoch = epoch, .previous_epoch = epoch};
    for (const topic_id_partition& partition : one.assigned) current.assigned.emplace(partition, epoch);
    edit.set_current(one.id, current);
  }
  // The classic group may have been in a rebalance, with partitions that nobody has.
  steps.request_new_epoch();
  return {};
}

void group_coordinator::install_consumer_group(std::unique_ptr<consumer_group> group) {
  if (classic_group* old = classic(group->id())) {
    if (!old->members().empty()) log_.info("group {} changes to the consumer protocol", old->id());
    for (auto& [id, member] : old->members()) {
      old->answer_join(member, {.error = errc::rebalance_in_progress, .member_id = id});
      old->answer_sync(member, {.error = errc::rebalance_in_progress});
    }
  }
  erase_group(group->id());
  start_consumer_timers(*group);
  entry& place = groups_[group->id()];
  place.consumer = std::move(group);
}

std::unique_ptr<classic_group> group_coordinator::downgrade(consumer_edit& edit) const {
  const consumer_group& group = edit.group();
  const auto& members = group.members();
  if (!consumer_settings_.may_downgrade || members.empty() ||
      members.size() > static_cast<std::size_t>(options_.max_size) ||
      !std::ranges::all_of(members, [](const auto& one) { return one.second.subscription.is_classic(); }) ||
      !shares_protocol(group, members.begin()->second.subscription.classic_protocols)) {
    return nullptr;
  }
  std::vector<classic_member> converted;
  for (const auto& [id, member] : members) {
    const consumer_subscription& from = member.subscription;
    converted.push_back({.id = id,
                         .instance_id = from.instance_id,
                         .client_id = from.client_id,
                         .client_host = from.client_host,
                         .rebalance_timeout_ms = from.rebalance_timeout_ms,
                         .session_timeout_ms = from.classic_session_timeout_ms,
                         .protocols = from.classic_protocols,
                         .assignment = encode_assigned(member, topics_.image())});
  }
  // Members at the last assignment epoch keep their generation, and with it their partitions.
  auto out = std::make_unique<classic_group>(group.id(), group.assignment_epoch(), std::move(converted), now_.wall_ms);
  for (record& one : tombstones_of(group)) edit.add(std::move(one));
  edit.add(group_record(*out, nullptr));
  return out;
}

void group_coordinator::install_classic_group(std::unique_ptr<classic_group> group, bool needs_rebalance) {
  log_.info("group {} changes to the classic protocol", group->id());
  erase_group(group->id());
  classic_group& installed = *group;
  groups_[installed.id()].classic = std::move(group);
  for (const auto& [id, member] : installed.members()) reset_session(installed, member);
  if (needs_rebalance) prepare_rebalance(installed, {.detail = "the last member of the consumer protocol has gone"});
}

result<join_result> group_coordinator::join_consumer_group(consumer_group& group,
                                                           const wire::protocol::join_group_request& request,
                                                           const caller& from, protocols offered) {
  const bool may_migrate = consumer_settings_.may_upgrade || consumer_settings_.may_downgrade;
  if (!may_migrate || request.protocol_type != embedded_protocol_type || !shares_protocol(group, offered)) {
    return fail(errc::inconsistent_group_protocol);
  }
  const bool is_new = request.member_id.empty();
  const std::string id = is_new ? new_consumer_id() : std::string(request.member_id);
  if (is_new && !request.group_instance_id && from.api_version >= member_id_required_since) {
    return join_result{.error = errc::member_id_required, .member_id = id};
  }
  const shared_bytes metadata = offered.front().metadata;
  const auto said = decode_embedded<consumer_protocol_subscription>(metadata);
  if (!said) return fail(errc::inconsistent_group_protocol);
  consumer_subscription subscription{.client_id = std::string(from.client_id),
                                     .client_host = std::string(from.client_host),
                                     .rebalance_timeout_ms = request.rebalance_timeout_ms == -1
                                                                 ? request.session_timeout_ms
                                                                 : request.rebalance_timeout_ms,
                                     .classic_protocols = std::move(offered),
                                     .classic_session_timeout_ms = request.session_timeout_ms};
  subscription.instance_id = request.group_instance_id;
  take_topics_and_rack(*said, subscription);

  join_result out{.protocol_type = std::string(embedded_protocol_type),
                  .protocol_name = subscription.classic_protocols.front().name,
                  .member_id = id};
  const std::int32_t epoch_before = group.epoch();
  const auto reason = group.find(id) == nullptr ? rebalance_reason::joined : rebalance_reason::subscription;
  std::unique_ptr<classic_group> downgraded;
  {
    consumer_edit edit(group);
    consumer_reconciler steps(edit, topics_, consumer_settings_, now_.wall_ms);
    if (!is_new && request.group_instance_id) {
      MOLDAU_TRY(group.identify(id, request.group_instance_id));
    } else if (group.find(id) == nullptr) {
      MOLDAU_TRY(admit_consumer(group, steps, id, request.group_instance_id, true));
    }
    MOLDAU_TRY(steps.subscribe(id, subscription, {}));
    steps.update_epoch();
    steps.update_target();
    steps.reconcile(id, with_topic_ids(said->owned_partitions, topics_.image()));
    out.generation = group.find(id)->current.epoch;
    // A static member may have taken the place of the last member of the consumer protocol.
    downgraded = downgrade(edit);
    MOLDAU_TRY(store(edit));
  }
  if (downgraded) {
    out.generation = downgraded->generation();
    out.protocol_name = downgraded->protocol_name();
    // It must not be told that it leads: nobody waits for its assignment.
    install_classic_group(std::move(downgraded), !group.is_stable());
    return out;
  }
  if (group.epoch() != epoch_before)
    note_rebalance(group.id(), {reason, id, subscription.client_id, subscription.client_host},
                   group.members().size() > 1);
  cancel_member_timers(group.id(), id);
  reset_session(group, *group.find(id));
  start_timer(timer_kind::sync, group.id(), id, subscription.rebalance_timeout_ms);
  return out;
}

sync_result group_coordinator::sync_consumer_group(const consumer_group& group,
                                                   const wire::protocol::sync_group_request& request) {
  const auto found = find_classic_member(group, request.member_id, request.group_instance_id, request.generation_id);
  if (!found) return {.error = found.error().code};
  const consumer_member& member = **found;
  const std::string& protocol = member.subscription.classic_protocols.front().name;
  if (request.protocol_type.value_or(embedded_protocol_type) != embedded_protocol_type ||
      request.protocol_name.value_or(protocol) != protocol) {
    return {.error = errc::inconsistent_group_protocol};
  }
  // A member with partitions to give up needs its assignment to learn which.
  if (member.current.epoch < group.assignment_epoch() && member.current.state != member_state::unrevoked) {
    expect_classic_join(group, member);
    return {.error = errc::rebalance_in_progress};
  }
  timers_.cancel({timer_kind::sync, group.id(), member.id});
  reset_session(group, member);
  return {.protocol_type = std::string(embedded_protocol_type),
          .protocol_name = protocol,
          .assignment = encode_assigned(member, topics_.image())};
}

errc group_coordinator::heartbeat_consumer_group(consumer_group& group,
                                                 const wire::protocol::heartbeat_request& request) {
  const auto found = find_classic_member(group, request.member_id, request.group_instance_id, request.generation_id);
  if (!found) return found.error().code;
  const consumer_member& member = **found;
  reset_session(group, member);
  {
    // There may be no member of the consumer protocol whose heartbeat would do this. After a failure the next one does.
    consumer_edit edit(group);
    consumer_reconciler steps(edit, topics_, consumer_settings_, now_.wall_ms);
    steps.update_epoch();
    steps.update_target();
    static_cast<void>(store(edit));
  }
  const consumer_assignment& current = member.current;
  const bool must_join = current.epoch < group.assignment_epoch() || current.state == member_state::unrevoked ||
                         (current.state == member_state::unreleased && are_awaited_partitions_free(group, member));
  if (!must_join) return errc::none;
  expect_classic_join(group, member);
  return errc::rebalance_in_progress;
}

void group_coordinator::expect_classic_join(const consumer_group& group, const consumer_member& member) {
  if (timers_.contains({timer_kind::join, group.id(), member.id})) return;
  start_timer(timer_kind::join, group.id(), member.id, member.subscription.rebalance_timeout_ms);
}

leave_result group_coordinator::remove_from_consumer_group(consumer_group& group,
                                                           std::span<const leaving_member> members) {
  leave_result out;
  name_set leaving;
  for (const leaving_member& one : members) {
    // An admin removes a static member by its instance id alone.
    const consumer_member* holder = one.id.empty() && one.instance_id ? group.find_static(*one.instance_id) : nullptr;
    const auto found = group.identify(holder == nullptr ? one.id : std::string_view(holder->id), one.instance_id);
    out.members.push_back(found ? errc::none : found.error().code);
    if (found) leaving.insert((*found)->id);
  }
  if (leaving.empty()) return out;
  if (const auto removed = remove_consumers(group, leaving, rebalance_reason::left, "by a LeaveGroup request");
      !removed) {
    return {.error = removed.error().code, .members = {}};
  }
  return out;
}

}  // namespace moldau::coord
