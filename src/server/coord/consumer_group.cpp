#include "server/coord/consumer_group.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/coordinator/consumer_group_current_member_assignment_key.hpp"
#include "core/wire/coordinator/consumer_group_current_member_assignment_value.hpp"
#include "core/wire/coordinator/consumer_group_member_metadata_value.hpp"
#include "core/wire/coordinator/consumer_group_metadata_value.hpp"
#include "core/wire/coordinator/consumer_group_partition_metadata_key.hpp"
#include "core/wire/coordinator/consumer_group_regular_expression_value.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_member_value.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_metadata_value.hpp"
#include "core/wire/reader.hpp"

namespace moldau::coord {
namespace {

using epoch_record = wire::coordinator::consumer_group_metadata_value;
using subscription_record = wire::coordinator::consumer_group_member_metadata_value;
using target_epoch_record = wire::coordinator::consumer_group_target_assignment_metadata_value;
using target_record = wire::coordinator::consumer_group_target_assignment_member_value;
using current_record = wire::coordinator::consumer_group_current_member_assignment_value;
using regex_record = wire::coordinator::consumer_group_regular_expression_value;

/// Kafka 4.0 stored the subscribed topics' metadata under this type, which the metadata hash has replaced.
constexpr std::int16_t legacy_metadata_type = wire::coordinator::consumer_group_partition_metadata_key::type_id;

/// The tombstone of a record gives `absent`.
template <typename Value>
result<Value> decode_value(std::optional<bytes_view> value, Value absent = {}) {
  if (!value) return absent;
  wire::reader in(*value);
  const std::int16_t version = in.i16();
  return Value::decode(in, version);
}

template <typename Counts, typename Key>
void count_down(Counts& counts, const Key& key) {
  const auto found = counts.find(key);
  MOLDAU_ASSERT(found != counts.end());
  if (--found->second == 0) counts.erase(found);
}

consumer_subscription subscription_in(const subscription_record& value) {
  consumer_subscription out{.client_id = std::string(value.client_id),
                            .client_host = std::string(value.client_host),
                            .regex = std::string(value.subscribed_topic_regex.value_or("")),
                            .rebalance_timeout_ms = value.rebalance_timeout_ms};
  out.instance_id = value.instance_id;
  out.rack = value.rack_id;
  out.assignor = value.server_assignor;
  for (const std::string_view name : value.subscribed_topic_names) out.topics.emplace(name);
  if (value.classic_member_metadata) {
    out.classic_session_timeout_ms = value.classic_member_metadata->session_timeout_ms;
    name_set seen;
    for (const auto& one : value.classic_member_metadata->supported_protocols) {
      if (!seen.emplace(one.name).second) continue;
      out.classic_protocols.push_back({std::string(one.name), shared_bytes::copy_of(one.metadata)});
    }
  }
  return out;
}

/// Records from before KIP-1251 have no epoch for each partition.
partition_epochs epochs_in(const std::vector<current_record::topic_partitions>& topics, std::int32_t member_epoch) {
  partition_epochs out;
  for (const auto& topic : topics) {
    const auto& epochs = topic.assignment_epochs;
    const bool has_epochs = epochs && epochs->size() == topic.partitions.size();
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      out[{topic.topic_id, topic.partitions[i]}] = has_epochs ? (*epochs)[i] : std::max(member_epoch, 0);
    }
  }
  return out;
}

consumer_assignment assignment_in(const current_record& value) {
  consumer_assignment out{.epoch = value.member_epoch,
                          .previous_epoch = value.previous_member_epoch,
                          .state = static_cast<member_state>(value.state),
                          .assigned = epochs_in(value.assigned_partitions, value.member_epoch),
                          .revoking = epochs_in(value.partitions_pending_revocation, value.member_epoch)};
  // A state of a newer Kafka: both of these make the next heartbeat work the member's assignment out again.
  if (out.state < member_state::stable || out.state > member_state::unreleased) {
    out.state = out.revoking.empty() ? member_state::unreleased : member_state::unrevoked;
  }
  return out;
}

bool has_second_name(std::int16_t type) {
  return type == subscription_record::type_id || type == target_record::type_id || type == current_record::type_id ||
         type == regex_record::type_id;
}

}  // namespace

bool consumer_group::has_record_type(std::int16_t type) {
  return has_second_name(type) || type == epoch_record::type_id || type == target_epoch_record::type_id ||
         type == legacy_metadata_type;
}

result<void> consumer_group::apply(bytes_view key, std::optional<bytes_view> value) {
  // A key has the type, the group's id, and in some types a member's id or a regular expression.
  wire::reader in(key);
  const std::int16_t type = in.i16();
  static_cast<void>(in.string(false));
  const bool has_name = has_second_name(type);
  const std::string_view name = has_name ? in.string(false) : std::string_view();
  MOLDAU_TRY(in.status());
  if (key.size() != 4 + id_.size() + (has_name ? 2 + name.size() : 0)) {
    return fail(errc::malformed, "its key has bytes left over");
  }
  MOLDAU_TRY(apply_part(type, name, value));
  if (value) {
    stored_.insert_or_assign(std::string(as_text(key)), shared_bytes::copy_of(*value));
  } else {
    stored_.erase(std::string(as_text(key)));
  }
  return {};
}

result<void> consumer_group::apply_part(std::int16_t type, std::string_view name, std::optional<bytes_view> value) {
  if (type == epoch_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value(value, epoch_record{.epoch = 1}));
    epoch_ = read.epoch;
    metadata_hash_ = read.metadata_hash;
  } else if (type == target_epoch_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value(value, target_epoch_record{.assignment_epoch = 1}));
    assignment_epoch_ = read.assignment_epoch;
    assigned_at_ms_ = read.assignment_timestamp;
  } else if (type == subscription_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value<subscription_record>(value));
    if (value) {
      set_subscription(find_or_add(name), subscription_in(read));
    } else {
      erase_member(name);
    }
  } else if (type == current_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value<current_record>(value));
    if (value) {
      set_current(find_or_add(name), assignment_in(read));
    } else if (const auto found = members_.find(name); found != members_.end()) {
      set_current(found->second, {});
    }
  } else if (type == target_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value<target_record>(value));
    targets_.erase(std::string(name));
    if (!value) return {};
    partition_set& target = targets_[std::string(name)];
    for (const auto& topic : read.topic_partitions) {
      for (const partition_id partition : topic.partitions) target.insert({topic.topic_id, partition});
    }
  } else if (type == regex_record::type_id) {
    MOLDAU_TRY_ASSIGN(const auto read, decode_value<regex_record>(value));
    name_set topics;
    for (const std::string_view topic : read.topics) topics.emplace(topic);
    set_regex(name, value ? std::optional(std::move(topics)) : std::nullopt);
  }
  return {};
}

consumer_member& consumer_group::find_or_add(std::string_view member) {
  return members_.try_emplace(std::string(member), consumer_member{.id = std::string(member)}).first->second;
}

void consumer_group::set_subscription(consumer_member& member, consumer_subscription next) {
  const consumer_subscription before = std::exchange(member.subscription, std::move(next));
  for (const std::string& topic : before.topics) count_down(topic_users_, topic);
  if (!before.regex.empty()) count_down(regex_users_, before.regex);
  if (before.instance_id) instances_.erase({*before.instance_id, member.id});

  const consumer_subscription& now = member.subscription;
  for (const std::string& topic : now.topics) ++topic_users_[topic];
  if (!now.regex.empty()) ++regex_users_[now.regex];
  if (now.instance_id) instances_.emplace(*now.instance_id, member.id);
}

void consumer_group::set_current(consumer_member& member, consumer_assignment next) {
  for (const partition_epochs* part : {&member.current.assigned, &member.current.revoking}) {
    for (const auto& [partition, epoch] : *part) count_down(owners_, partition);
  }
  member.current = std::move(next);
  for (const partition_epochs* part : {&member.current.assigned, &member.current.revoking}) {
    for (const auto& [partition, epoch] : *part) ++owners_[partition];
  }
}

void consumer_group::set_regex(std::string_view regex, std::optional<name_set> topics) {
  for (const std::string& topic : topics_matching(regex)) count_down(topic_users_, topic);
  if (!topics) {
    regexes_.erase(std::string(regex));
    checks_.names_versions.erase(std::string(regex));
    return;
  }
  for (const std::string& topic : *topics) ++topic_users_[topic];
  regexes_.insert_or_assign(std::string(regex), *std::move(topics));
}

void consumer_group::erase_member(std::string_view member) {
  const auto found = members_.find(member);
  if (found == members_.end()) return;
  const shared_bytes current_key =
      encode_key(wire::coordinator::consumer_group_current_member_assignment_key{.group_id = id_, .member_id = member});
  stored_.erase(std::string(as_text(current_key.view())));
  set_subscription(found->second, {});
  set_current(found->second, {});
  members_.erase(found);
}

const shared_bytes* consumer_group::stored(bytes_view key) const {
  const auto found = stored_.find(as_text(key));
  return found == stored_.end() ? nullptr : &found->second;
}

bool consumer_group::is_stable() const {
  return epoch_ <= assignment_epoch_ && std::ranges::all_of(members_, [&](const auto& entry) {
           const consumer_assignment& current = entry.second.current;
           return current.state == member_state::stable && current.epoch == assignment_epoch_;
         });
}

std::string_view consumer_group::state() const {
  if (members_.empty()) return "Empty";
  if (epoch_ > assignment_epoch_) return "Assigning";
  return is_stable() ? "Stable" : "Reconciling";
}

const consumer_member* consumer_group::find(std::string_view member) const {
  const auto found = members_.find(member);
  return found == members_.end() ? nullptr : &found->second;
}

const consumer_member* consumer_group::find_static(std::string_view instance) const {
  const auto found = instances_.lower_bound({std::string(instance), {}});
  return found == instances_.end() || found->first != instance ? nullptr : find(found->second);
}

result<const consumer_member*> consumer_group::identify(std::string_view member,
                                                        std::optional<std::string_view> instance) const {
  if (!instance) {
    if (const consumer_member* found = find(member)) return found;
    return fail(errc::unknown_member_id, fmt::format("Member {:.200} is not a member of group {:.200}.", member, id_));
  }
  const consumer_member* found = find_static(*instance);
  if (found == nullptr) return fail(errc::unknown_member_id, fmt::format("Instance id {:.200} is unknown.", *instance));
  if (found->id == member) return found;
  return fail(errc::fenced_instance_id,
              fmt::format("Instance id {:.200} now belongs to member {:.200}.", *instance, found->id));
}

const partition_set& consumer_group::target_of(std::string_view member) const {
  static const partition_set none;
  const auto found = targets_.find(member);
  return found == targets_.end() ? none : found->second;
}

std::optional<std::string_view> consumer_group::preferred_assignor() const {
  std::map<std::string_view, std::size_t> votes;
  for (const auto& [id, member] : members_) {
    if (member.subscription.assignor) ++votes[*member.subscription.assignor];
  }
  if (votes.empty()) return std::nullopt;
  return std::ranges::max_element(votes, {}, [](const auto& entry) { return entry.second; })->first;
}

const name_set& consumer_group::topics_matching(std::string_view regex) const {
  static const name_set none;
  const auto found = regexes_.find(regex);
  return found == regexes_.end() ? none : found->second;
}

name_set consumer_group::subscribed_topics() const {
  name_set out;
  for (const auto& [topic, users] : topic_users_) out.insert(out.end(), topic);
  return out;
}

}  // namespace moldau::coord
