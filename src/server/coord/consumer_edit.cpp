#include "server/coord/consumer_edit.hpp"

#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/coordinator/consumer_group_current_member_assignment_key.hpp"
#include "core/wire/coordinator/consumer_group_current_member_assignment_value.hpp"
#include "core/wire/coordinator/consumer_group_member_metadata_key.hpp"
#include "core/wire/coordinator/consumer_group_member_metadata_value.hpp"
#include "core/wire/coordinator/consumer_group_metadata_key.hpp"
#include "core/wire/coordinator/consumer_group_metadata_value.hpp"
#include "core/wire/coordinator/consumer_group_partition_metadata_key.hpp"
#include "core/wire/coordinator/consumer_group_regular_expression_key.hpp"
#include "core/wire/coordinator/consumer_group_regular_expression_value.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_member_key.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_member_value.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_metadata_key.hpp"
#include "core/wire/coordinator/consumer_group_target_assignment_metadata_value.hpp"
#include "core/wire/primitives.hpp"

namespace moldau::coord {
namespace {

using epoch_key = wire::coordinator::consumer_group_metadata_key;
using legacy_metadata_key = wire::coordinator::consumer_group_partition_metadata_key;
using subscription_key = wire::coordinator::consumer_group_member_metadata_key;
using target_epoch_key = wire::coordinator::consumer_group_target_assignment_metadata_key;
using target_key = wire::coordinator::consumer_group_target_assignment_member_key;
using current_key = wire::coordinator::consumer_group_current_member_assignment_key;
using regex_key = wire::coordinator::consumer_group_regular_expression_key;
using current_topic = wire::coordinator::consumer_group_current_member_assignment_value::topic_partitions;

template <typename Key>
record tombstone(const Key& key) {
  return {encode_key(key), std::nullopt};
}

template <typename Key, typename Value>
record make_record(const Key& key, const Value& value) {
  return {encode_key(key), encode_value(value, 0)};
}

std::optional<bytes_view> value_of(const record& one) {
  return one.value ? std::optional<bytes_view>(one.value->view()) : std::nullopt;
}

std::vector<current_topic> topics_with_epochs(const partition_epochs& partitions) {
  std::vector<current_topic> out;
  for (const auto& [one, epoch] : partitions) {
    if (out.empty() || out.back().topic_id != one.topic) out.emplace_back().topic_id = one.topic;
    out.back().partitions.push_back(one.partition);
    out.back().assignment_epochs->push_back(epoch);
  }
  return out;
}

}  // namespace

std::vector<record> tombstones_of(const consumer_group& group) {
  // Kafka refuses a tombstone unless those before it came, even for keys that were never written.
  const std::string_view id = group.id();
  name_set members;
  for (const auto& [member, state] : group.members()) members.insert(member);
  for (const auto& [member, target] : group.targets()) members.insert(member);
  std::vector<record> out;
  for (const std::string& member : members) out.push_back(tombstone(current_key{id, member}));
  for (const std::string& member : members) out.push_back(tombstone(target_key{id, member}));
  out.push_back(tombstone(target_epoch_key{id}));
  for (const std::string& member : members) out.push_back(tombstone(subscription_key{id, member}));
  for (const auto& [regex, topics] : group.regexes()) out.push_back(tombstone(regex_key{id, regex}));
  out.push_back(tombstone(legacy_metadata_key{id}));
  out.push_back(tombstone(epoch_key{id}));
  return out;
}

consumer_edit::~consumer_edit() {
  if (undo_.empty()) return;
  for (; !undo_.empty(); undo_.pop_back()) {
    const auto undone = group_.apply(undo_.back().key, value_of(undo_.back()));
    MOLDAU_ASSERT(undone);
  }
  group_.checks() = {};
}

void consumer_edit::put(record next) {
  const shared_bytes* before = group_.stored(next.key);
  if (before != nullptr && next.value && wire::same_bytes(before->view(), next.value->view())) return;
  undo_.push_back({next.key, before == nullptr ? std::nullopt : std::optional(*before)});
  const auto applied = group_.apply(next.key, value_of(next));
  MOLDAU_ASSERT(applied);
  records_.push_back(std::move(next));
}

void consumer_edit::set_epoch(std::int32_t epoch, std::int64_t metadata_hash) {
  put(make_record(epoch_key{group_.id()},
                  wire::coordinator::consumer_group_metadata_value{.epoch = epoch, .metadata_hash = metadata_hash}));
}

void consumer_edit::set_assignment_epoch(std::int32_t epoch, std::int64_t wall_ms) {
  put(make_record(target_epoch_key{group_.id()}, wire::coordinator::consumer_group_target_assignment_metadata_value{
                                                     .assignment_epoch = epoch, .assignment_timestamp = wall_ms}));
}

void consumer_edit::set_subscription(std::string_view member, const consumer_subscription& subscription) {
  wire::coordinator::consumer_group_member_metadata_value value;
  value.instance_id = subscription.instance_id;
  value.rack_id = subscription.rack;
  value.client_id = subscription.client_id;
  value.client_host = subscription.client_host;
  value.subscribed_topic_names.assign(subscription.topics.begin(), subscription.topics.end());
  value.subscribed_topic_regex = subscription.regex;
  value.rebalance_timeout_ms = subscription.rebalance_timeout_ms;
  value.server_assignor = subscription.assignor;
  if (subscription.is_classic()) {
    value.classic_member_metadata->session_timeout_ms = subscription.classic_session_timeout_ms;
    for (const member_protocol& one : subscription.classic_protocols) {
      value.classic_member_metadata->supported_protocols.push_back({.name = one.name, .metadata = one.metadata});
    }
  } else {
    value.classic_member_metadata.reset();
  }
  put(make_record(subscription_key{group_.id(), member}, value));
}

void consumer_edit::set_target(std::string_view member, const partition_set& target) {
  wire::coordinator::consumer_group_target_assignment_member_value value;
  value.topic_partitions = entries_by_topic<decltype(value)::topic_partition>(target);
  put(make_record(target_key{group_.id(), member}, value));
}

void consumer_edit::set_current(std::string_view member, const consumer_assignment& current) {
  const consumer_member* before = group_.find(member);
  MOLDAU_ASSERT(before != nullptr);
  for (const auto& [partition, epoch] : current.assigned) {
    MOLDAU_ASSERT(!group_.is_owned(partition) || before->current.assigned.contains(partition) ||
                  before->current.revoking.contains(partition));
  }
  wire::coordinator::consumer_group_current_member_assignment_value value;
  value.member_epoch = current.epoch;
  value.previous_member_epoch = current.previous_epoch;
  value.state = std::to_underlying(current.state);
  value.assigned_partitions = topics_with_epochs(current.assigned);
  value.partitions_pending_revocation = topics_with_epochs(current.revoking);
  put(make_record(current_key{group_.id(), member}, value));
}

void consumer_edit::set_regex(std::string_view regex, const name_set& topics, std::int64_t image_offset,
                              std::int64_t wall_ms) {
  wire::coordinator::consumer_group_regular_expression_value value{.version = image_offset, .timestamp = wall_ms};
  value.topics.assign(topics.begin(), topics.end());
  put(make_record(regex_key{group_.id(), regex}, value));
}

void consumer_edit::remove_member(std::string_view member) {
  put(tombstone(current_key{group_.id(), member}));
  put(tombstone(target_key{group_.id(), member}));
  put(tombstone(subscription_key{group_.id(), member}));
}

void consumer_edit::remove_unused_regexes() {
  std::vector<record> unused;
  for (const auto& [regex, topics] : group_.regexes()) {
    if (!group_.is_regex_used(regex)) unused.push_back(tombstone(regex_key{group_.id(), regex}));
  }
  for (record& one : unused) put(std::move(one));
}

void consumer_edit::remove_legacy_metadata() {
  record gone = tombstone(legacy_metadata_key{group_.id()});
  if (group_.stored(gone.key) != nullptr) put(std::move(gone));
}

}  // namespace moldau::coord
