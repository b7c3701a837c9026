#include "server/coord/share/share_group.hpp"

#include <algorithm>
#include <iterator>

#include "core/wire/coordinator/share_group_current_member_assignment_key.hpp"
#include "core/wire/coordinator/share_group_current_member_assignment_value.hpp"
#include "core/wire/coordinator/share_group_member_metadata_key.hpp"
#include "core/wire/coordinator/share_group_member_metadata_value.hpp"
#include "core/wire/coordinator/share_group_metadata_key.hpp"
#include "core/wire/coordinator/share_group_metadata_value.hpp"
#include "core/wire/coordinator/share_group_state_partition_metadata_key.hpp"
#include "core/wire/coordinator/share_group_state_partition_metadata_value.hpp"
#include "core/wire/coordinator/share_group_target_assignment_member_key.hpp"
#include "core/wire/coordinator/share_group_target_assignment_member_value.hpp"
#include "core/wire/coordinator/share_group_target_assignment_metadata_key.hpp"
#include "core/wire/coordinator/share_group_target_assignment_metadata_value.hpp"
#include "core/wire/reader.hpp"

namespace moldau::coord {
namespace {

namespace share_records {
using subscription_key = wire::coordinator::share_group_member_metadata_key;
using subscription_value = wire::coordinator::share_group_member_metadata_value;
using epoch_key = wire::coordinator::share_group_metadata_key;
using epoch_value = wire::coordinator::share_group_metadata_value;
using target_epoch_key = wire::coordinator::share_group_target_assignment_metadata_key;
using target_epoch_value = wire::coordinator::share_group_target_assignment_metadata_value;
using target_key = wire::coordinator::share_group_target_assignment_member_key;
using target_value = wire::coordinator::share_group_target_assignment_member_value;
using current_key = wire::coordinator::share_group_current_member_assignment_key;
using current_value = wire::coordinator::share_group_current_member_assignment_value;
using stored_key = wire::coordinator::share_group_state_partition_metadata_key;
using stored_value = wire::coordinator::share_group_state_partition_metadata_value;

/// A tombstone reads as a value of defaults.
template <typename Value>
result<Value> decode(std::optional<bytes_view> value) {
  if (!value) return Value();
  wire::reader in(*value);
  const std::int16_t version = in.i16();
  return Value::decode(in, version);
}

template <typename Entry>
partition_set partitions_in(const std::vector<Entry>& topics) {
  partition_set out;
  for (const Entry& topic : topics) {
    for (const partition_id partition : topic.partitions) out.insert({topic.topic_id, partition});
  }
  return out;
}

stored_partitions::topics topics_in(const std::vector<stored_value::topic_partitions_info>& entries) {
  stored_partitions::topics out;
  for (const auto& one : entries) {
    out[one.topic_id] = {std::string(one.topic_name), {one.partitions.begin(), one.partitions.end()}};
  }
  return out;
}

std::vector<stored_value::topic_partitions_info> entries_of(const stored_partitions::topics& topics) {
  std::vector<stored_value::topic_partitions_info> out;
  for (const auto& [id, topic] : topics) {
    out.push_back({id, topic.name, {topic.partitions.begin(), topic.partitions.end()}});
  }
  return out;
}

result<void> apply_to_member(share_group& group, std::int16_t type, const std::string& id,
                             std::optional<bytes_view> value) {
  if (type == target_key::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode<target_value>(value));
    group.targets.erase(id);
    if (value) group.targets[id] = partitions_in(read.topic_partitions);
  } else if (type == subscription_key::type_id && !value) {
    group.members.erase(id);
  } else if (type == subscription_key::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode<subscription_value>(value));
    share_subscription& to = group.members[id].subscription;
    to = {std::optional<std::string>(read.rack_id), std::string(read.client_id), std::string(read.client_host), {}};
    for (const std::string_view topic : read.subscribed_topic_names) to.topics.emplace(topic);
  } else if (value || group.members.contains(id)) {
    MOLDAU_TRY_ASSIGN(const auto read, decode<current_value>(value));
    share_member& member = group.members[id];
    member.epoch = read.member_epoch;
    member.previous_epoch = read.previous_member_epoch;
    member.assigned = partitions_in(read.assigned_partitions);
  }
  return {};
}

}  // namespace share_records
}  // namespace

bool share_group::has_record_type(std::int16_t type) {
  return type >= share_records::subscription_key::type_id && type <= share_records::stored_key::type_id;
}

result<void> share_group::apply(bytes_view key, std::optional<bytes_view> value) {
  settled_version = 0;
  wire::reader in(key);
  const std::int16_t type = in.i16();
  static_cast<void>(in.string(false));
  if (type == share_records::epoch_key::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, share_records::decode<share_records::epoch_value>(value));
    epoch = read.epoch;
    metadata_hash = read.metadata_hash;
    is_gone = !value;
  } else if (type == share_records::target_epoch_key::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, share_records::decode<share_records::target_epoch_value>(value));
    assignment_epoch = read.assignment_epoch;
    assigned_at_ms = read.assignment_timestamp;
  } else if (type == share_records::stored_key::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, share_records::decode<share_records::stored_value>(value));
    stored = {
        share_records::topics_in(read.initializing_topics), share_records::topics_in(read.initialized_topics), {}};
    for (const auto& one : read.deleting_topics) stored.deleting[one.topic_id].name = one.topic_name;
  } else {
    const std::string member(in.string(false));
    if (!in.ok()) return fail(errc::malformed, "the key has no member id");
    return share_records::apply_to_member(*this, type, member, value);
  }
  return {};
}

name_set share_group::subscribed_topics(std::string_view except) const {
  name_set out;
  for (const auto& [name, member] : members) {
    if (name != except) out.insert(member.subscription.topics.begin(), member.subscription.topics.end());
  }
  return out;
}

record share_group::epoch_record(std::int64_t hash) const {
  return {encode_key(share_records::epoch_key{id}), encode_value(share_records::epoch_value{epoch + 1, hash}, 0)};
}

record share_group::subscription_record(std::string_view member, const share_subscription& subscription) const {
  const share_records::subscription_value value{
      .rack_id = subscription.rack,
      .client_id = subscription.client_id,
      .client_host = subscription.client_host,
      .subscribed_topic_names = {subscription.topics.begin(), subscription.topics.end()}};
  return {encode_key(share_records::subscription_key{id, member}), encode_value(value, 0)};
}

record share_group::assignment_record(std::string_view member, const partition_set& assigned) const {
  const share_records::current_value value{
      .member_epoch = assignment_epoch,
      .previous_member_epoch = members.find(member)->second.epoch,
      .assigned_partitions = entries_by_topic<share_records::current_value::topic_partitions>(assigned)};
  return {encode_key(share_records::current_key{id, member}), encode_value(value, 0)};
}

record share_group::stored_record(const stored_partitions& next) const {
  share_records::stored_value value{.initializing_topics = share_records::entries_of(next.initializing),
                                    .initialized_topics = share_records::entries_of(next.initialized)};
  for (const auto& [topic, named] : next.deleting) value.deleting_topics.push_back({topic, named.name});
  return {encode_key(share_records::stored_key{id}), encode_value(value, 0)};
}

std::vector<record> share_group::target_records(const share_targets& next, std::int64_t wall_ms) const {
  std::vector<record> out;
  for (const auto& [member, partitions] : next) {
    if (const auto before = targets.find(member); before != targets.end() && before->second == partitions) continue;
    const share_records::target_value value{entries_by_topic<share_records::target_value::topic_partition>(partitions)};
    out.push_back({encode_key(share_records::target_key{id, member}), encode_value(value, 0)});
  }
  out.push_back({encode_key(share_records::target_epoch_key{id}),
                 encode_value(share_records::target_epoch_value{epoch, wall_ms}, 0)});
  return out;
}

std::vector<record> share_group::member_tombstones(std::string_view member) const {
  return {{encode_key(share_records::current_key{id, member}), std::nullopt},
          {encode_key(share_records::target_key{id, member}), std::nullopt},
          {encode_key(share_records::subscription_key{id, member}), std::nullopt}};
}

std::vector<record> share_group::tombstones() const {
  MOLDAU_ASSERT(members.empty());
  std::vector<record> out;
  for (const auto& [member, target] : targets) std::ranges::move(member_tombstones(member), std::back_inserter(out));
  out.push_back({encode_key(share_records::target_epoch_key{id}), std::nullopt});
  out.push_back({encode_key(share_records::stored_key{id}), std::nullopt});
  out.push_back({encode_key(share_records::epoch_key{id}), std::nullopt});
  return out;
}

}  // namespace moldau::coord
