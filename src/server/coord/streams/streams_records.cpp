#include "server/coord/streams/streams_records.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <string>

#include "core/wire/coordinator/streams_group_current_member_assignment_key.hpp"
#include "core/wire/coordinator/streams_group_current_member_assignment_value.hpp"
#include "core/wire/coordinator/streams_group_member_metadata_key.hpp"
#include "core/wire/coordinator/streams_group_member_metadata_value.hpp"
#include "core/wire/coordinator/streams_group_metadata_key.hpp"
#include "core/wire/coordinator/streams_group_metadata_value.hpp"
#include "core/wire/coordinator/streams_group_target_assignment_member_key.hpp"
#include "core/wire/coordinator/streams_group_target_assignment_member_value.hpp"
#include "core/wire/coordinator/streams_group_target_assignment_metadata_key.hpp"
#include "core/wire/coordinator/streams_group_target_assignment_metadata_value.hpp"
#include "core/wire/coordinator/streams_group_topology_key.hpp"
#include "core/wire/coordinator/streams_group_topology_value.hpp"

namespace moldau::coord::streams_records {
namespace {

using current_key = wire::coordinator::streams_group_current_member_assignment_key;
using current_value = wire::coordinator::streams_group_current_member_assignment_value;
using epoch_key = wire::coordinator::streams_group_metadata_key;
using epoch_value = wire::coordinator::streams_group_metadata_value;
using member_key = wire::coordinator::streams_group_member_metadata_key;
using member_value = wire::coordinator::streams_group_member_metadata_value;
using target_epoch_key = wire::coordinator::streams_group_target_assignment_metadata_key;
using target_epoch_value = wire::coordinator::streams_group_target_assignment_metadata_value;
using target_key = wire::coordinator::streams_group_target_assignment_member_key;
using target_value = wire::coordinator::streams_group_target_assignment_member_value;
using topology_key = wire::coordinator::streams_group_topology_key;
using topology_value = wire::coordinator::streams_group_topology_value;

static_assert(epoch_type == epoch_key::type_id && member_type == member_key::type_id &&
              target_epoch_type == target_epoch_key::type_id && target_type == target_key::type_id &&
              current_type == current_key::type_id && topology_type == topology_key::type_id);

constexpr std::string_view standbys_config = "num.standby.replicas";
/// A member's states. They aren't numbered as in consumer groups.
constexpr std::int8_t stable_state = 1;
constexpr std::int8_t unrevoked_state = 2;
constexpr std::int8_t unreleased_state = 3;

template <typename Value>
result<Value> decode_stored(bytes_view value) {
  wire::reader in(value);
  const std::int16_t version = in.i16();
  if (!in.ok()) return fail(errc::malformed, "it has no version");
  return Value::decode(in, version);
}

/// The entries view `held`. Only active tasks have epochs.
std::vector<current_value::task_ids> entries_with_epochs(const task_epochs& held, task_role role) {
  std::vector<current_value::task_ids> out;
  for (const auto& [task, epoch] : held) {
    if (task.role != role) continue;
    if (out.empty() || out.back().subtopology_id != task.subtopology) {
      out.emplace_back().subtopology_id = task.subtopology;
    }
    out.back().partitions.push_back(task.partition);
    if (role == task_role::active) out.back().assignment_epochs->push_back(epoch);
  }
  return out;
}

/// Records of Kafka 4.1 have no epochs for tasks: the member's counts.
result<void> add_with_epochs(task_epochs& to, const std::vector<current_value::task_ids>& entries, task_role role,
                             std::int32_t member_epoch) {
  if (!are_within_task_limits(entries)) return fail(errc::malformed, "its tasks exceed the limits of a topology");
  for (const auto& entry : entries) {
    const bool has_epochs = entry.assignment_epochs && entry.assignment_epochs->size() == entry.partitions.size();
    for (std::size_t i = 0; i < entry.partitions.size(); ++i) {
      const std::int32_t epoch = has_epochs ? (*entry.assignment_epochs)[i] : member_epoch;
      to[{role, std::string(entry.subtopology_id), entry.partitions[i]}] = role == task_role::active ? epoch : 0;
    }
  }
  return {};
}

}  // namespace

record of_epoch(std::string_view group, const streams_epoch& epoch) {
  const std::string standbys = std::to_string(epoch.standbys);
  epoch_value value{.epoch = epoch.value,
                    .metadata_hash = epoch.metadata_hash,
                    .validated_topology_epoch = epoch.validated_topology_epoch};
  if (epoch.standbys >= 0) value.last_assignment_configs->push_back({.key = standbys_config, .value = standbys});
  return {encode_key(epoch_key{group}), encode_value(value, 0)};
}

result<streams_epoch> read_epoch(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const epoch_value read, decode_stored<epoch_value>(value));
  streams_epoch out{.value = read.epoch,
                    .metadata_hash = read.metadata_hash,
                    .validated_topology_epoch = read.validated_topology_epoch};
  if (!read.last_assignment_configs) return out;
  for (const auto& config : *read.last_assignment_configs) {
    if (config.key != standbys_config) continue;
    // If it isn't a number, the next heartbeat raises the epoch and stores one.
    std::from_chars(config.value.data(), config.value.data() + config.value.size(), out.standbys);
  }
  return out;
}

record of_topology(std::string_view group, const topology_value& value) {
  return {encode_key(topology_key{group}), encode_value(value, 0)};
}

result<streams_topology> read_topology(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const topology_value read, decode_stored<topology_value>(value));
  return streams_topology::parse(read);
}

record of_member(std::string_view group, std::string_view member, const streams_member_metadata& metadata) {
  member_value value{.instance_id = metadata.instance_id,
                     .rack_id = metadata.rack,
                     .client_id = metadata.client_id,
                     .client_host = metadata.client_host,
                     .rebalance_timeout_ms = metadata.rebalance_timeout_ms,
                     .topology_epoch = metadata.topology_epoch,
                     .process_id = metadata.process_id};
  if (metadata.endpoint) value.user_endpoint = member_value::endpoint{metadata.endpoint->host, metadata.endpoint->port};
  for (const auto& [key, text] : metadata.tags) value.client_tags.push_back({.key = key, .value = text});
  return {encode_key(member_key{group, member}), encode_value(value, 0)};
}

result<streams_member_metadata> read_member(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const member_value read, decode_stored<member_value>(value));
  streams_member_metadata out;
  if (read.instance_id) out.instance_id = *read.instance_id;
  if (read.rack_id) out.rack = *read.rack_id;
  out.client_id = read.client_id;
  out.client_host = read.client_host;
  out.rebalance_timeout_ms = read.rebalance_timeout_ms;
  out.topology_epoch = read.topology_epoch;
  out.process_id = read.process_id;
  if (read.user_endpoint) out.endpoint = user_endpoint{std::string(read.user_endpoint->host), read.user_endpoint->port};
  for (const auto& tag : read.client_tags) out.tags[std::string(tag.key)] = tag.value;
  return out;
}

record of_current(std::string_view group, std::string_view member, const streams_assignment& current) {
  const std::int8_t unless_revoking = current.is_waiting ? unreleased_state : stable_state;
  const current_value value{
      .member_epoch = current.epoch,
      .previous_member_epoch = current.previous_epoch,
      .state = current.revoking.empty() ? unless_revoking : unrevoked_state,
      .active_tasks = entries_with_epochs(current.assigned, task_role::active),
      .standby_tasks = entries_with_epochs(current.assigned, task_role::standby),
      .warmup_tasks = entries_with_epochs(current.assigned, task_role::warmup),
      .active_tasks_pending_revocation = entries_with_epochs(current.revoking, task_role::active),
      .standby_tasks_pending_revocation = entries_with_epochs(current.revoking, task_role::standby),
      .warmup_tasks_pending_revocation = entries_with_epochs(current.revoking, task_role::warmup)};
  return {encode_key(current_key{group, member}), encode_value(value, 0)};
}

result<streams_assignment> read_current(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const current_value read, decode_stored<current_value>(value));
  streams_assignment out{.epoch = read.member_epoch, .previous_epoch = read.previous_member_epoch};
  MOLDAU_TRY(add_with_epochs(out.assigned, read.active_tasks, task_role::active, out.epoch));
  MOLDAU_TRY(add_with_epochs(out.assigned, read.standby_tasks, task_role::standby, out.epoch));
  MOLDAU_TRY(add_with_epochs(out.assigned, read.warmup_tasks, task_role::warmup, out.epoch));
  MOLDAU_TRY(add_with_epochs(out.revoking, read.active_tasks_pending_revocation, task_role::active, out.epoch));
  MOLDAU_TRY(add_with_epochs(out.revoking, read.standby_tasks_pending_revocation, task_role::standby, out.epoch));
  MOLDAU_TRY(add_with_epochs(out.revoking, read.warmup_tasks_pending_revocation, task_role::warmup, out.epoch));
  // A member in a state of a newer Kafka is reconciled again.
  out.is_waiting = out.revoking.empty() && read.state != stable_state;
  return out;
}

record of_target(std::string_view group, std::string_view member, const task_set& target) {
  target_value value;
  put_tasks<target_value::task_ids>(value, target);
  return {encode_key(target_key{group, member}), encode_value(value, 0)};
}

result<task_set> read_target(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const target_value read, decode_stored<target_value>(value));
  if (!are_within_task_limits(read.active_tasks) || !are_within_task_limits(read.standby_tasks) ||
      !are_within_task_limits(read.warmup_tasks)) {
    return fail(errc::malformed, "its tasks exceed the limits of a topology");
  }
  task_set out;
  add_tasks(out, read.active_tasks, task_role::active);
  add_tasks(out, read.standby_tasks, task_role::standby);
  add_tasks(out, read.warmup_tasks, task_role::warmup);
  return out;
}

record of_target_epoch(std::string_view group, std::int32_t epoch, std::int64_t wall_ms) {
  return {encode_key(target_epoch_key{group}),
          encode_value(target_epoch_value{.assignment_epoch = epoch, .assignment_timestamp = wall_ms}, 0)};
}

result<target_epoch> read_target_epoch(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const target_epoch_value read, decode_stored<target_epoch_value>(value));
  return target_epoch{.epoch = read.assignment_epoch, .wall_ms = read.assignment_timestamp};
}

std::vector<record> member_tombstones(std::string_view group, std::string_view member) {
  return {{encode_key(current_key{group, member}), std::nullopt},
          {encode_key(target_key{group, member}), std::nullopt},
          {encode_key(member_key{group, member}), std::nullopt}};
}

std::vector<record> group_tombstones(const streams_group& group) {
  name_set members;
  for (const auto& [member, state] : group.state().members) members.insert(member);
  for (const auto& [member, target] : group.state().targets) members.insert(member);
  std::vector<record> out;
  for (const std::string& member : members) {
    std::ranges::move(member_tombstones(group.id(), member), std::back_inserter(out));
  }
  out.push_back({encode_key(target_epoch_key{group.id()}), std::nullopt});
  out.push_back({encode_key(epoch_key{group.id()}), std::nullopt});
  out.push_back({encode_key(topology_key{group.id()}), std::nullopt});
  return out;
}

}  // namespace moldau::coord::streams_records
