#include "server/coord/streams/streams_group.hpp"

#include <algorithm>

#include "core/wire/reader.hpp"
#include "server/coord/streams/streams_records.hpp"

namespace moldau::coord {
namespace {

/// A tombstone stands for the default value.
template <typename Value>
result<Value> read_or_default(result<Value> (*read)(bytes_view), std::optional<bytes_view> value) {
  return value ? read(*value) : result<Value>(Value());
}

}  // namespace

std::string_view streams_state::name() const {
  if (members.empty()) return "Empty";
  if (!topology || topology->epoch != epoch.validated_topology_epoch) return "NotReady";
  if (epoch.value > target_epoch) return "Assigning";
  const auto is_reconciled = [&](const auto& one) { return one.second.current.has_reached(target_epoch); };
  return std::ranges::all_of(members, is_reconciled) ? "Stable" : "Reconciling";
}

const task_set& streams_state::target_of(std::string_view member) const {
  static const task_set none;
  const auto found = targets.find(member);
  return found == targets.end() ? none : found->second;
}

bool streams_group::has_record_type(std::int16_t type) {
  return type == streams_records::epoch_type ||
         (type >= streams_records::member_type && type <= streams_records::topology_type);
}

result<void> streams_group::apply(bytes_view key, std::optional<bytes_view> value, offset at) {
  using namespace streams_records;
  wire::reader in(key);
  const std::int16_t type = in.i16();
  static_cast<void>(in.string(false));
  const bool has_member = type == member_type || type == target_type || type == current_type;
  const std::string member(has_member ? in.string(false) : std::string_view());
  if (!in.ok()) return fail(errc::malformed, "its key is truncated");
  last_record_ = at;
  if (type == topology_type) return apply_topology(value);
  if (type == epoch_type) {
    MOLDAU_TRY_ASSIGN(state_.epoch, read_or_default(read_epoch, value));
    has_epoch_record_ = value.has_value();
  } else if (type == target_epoch_type) {
    MOLDAU_TRY_ASSIGN(const target_epoch read, read_or_default(read_target_epoch, value));
    // A member with epoch 0 would join again and again.
    state_.target_epoch = std::max(read.epoch, 1);
    state_.target_wall_ms = read.wall_ms;
    has_target_record_ = value.has_value();
  } else if (type == target_type && value) {
    MOLDAU_TRY_ASSIGN(task_set read, read_target(*value));
    state_.targets[member] = std::move(read);
  } else if (type == target_type) {
    state_.targets.erase(member);
  } else if (type == current_type && (value || described_members_.contains(member))) {
    MOLDAU_TRY_ASSIGN(streams_assignment read, read_or_default(read_current, value));
    set_current(member, std::move(read));
  } else if (value) {
    MOLDAU_TRY_ASSIGN(streams_member_metadata read, read_member(*value));
    set_metadata(member, std::move(read));
    described_members_.insert(member);
  } else {
    erase_member(member);
  }
  const auto is_away = [](const auto& one) { return one.second.current.is_away(); };
  if (transient_.shutdown_requester && std::ranges::all_of(state_.members, is_away))
    transient_.shutdown_requester.reset();
  return {};
}

result<void> streams_group::apply_topology(std::optional<bytes_view> value) {
  // An unreadable topology outdates the previous one too. The members then join again, and send theirs.
  state_.topology.reset();
  readers_.clear();
  transient_.plan.reset();
  if (!value) return {};
  MOLDAU_TRY_ASSIGN(state_.topology, streams_records::read_topology(*value));
  for (const auto& [id, part] : state_.topology->subtopologies) {
    for (const std::string& topic : part.inputs()) readers_[topic] = id;
  }
  return {};
}

void streams_group::set_current(const std::string& member, streams_assignment current) {
  streams_assignment& stored = state_.members[member].current;
  if (stored.assigned != current.assigned) transient_.confirmed_members.erase(member);
  for (const task_epochs* held : {&stored.assigned, &stored.revoking}) {
    for (const auto& [task, epoch] : *held) {
      const auto found = holders_.find(task);
      if (found == holders_.end()) continue;
      found->second.erase(member);
      if (found->second.empty()) holders_.erase(found);
    }
  }
  stored = std::move(current);
  for (const task_epochs* held : {&stored.assigned, &stored.revoking}) {
    for (const auto& [task, epoch] : *held) holders_[task].insert(member);
  }
}

void streams_group::set_metadata(const std::string& member, streams_member_metadata metadata) {
  streams_member_metadata& stored = state_.members[member].metadata;
  // In a compacted log, a member's tombstone may follow the record of its successor.
  const std::string* const owner = stored.instance_id ? find_instance(*stored.instance_id) : nullptr;
  if (owner != nullptr && *owner == member) instances_.erase(*stored.instance_id);
  stored = std::move(metadata);
  if (stored.instance_id) instances_[*stored.instance_id] = member;
}

void streams_group::erase_member(const std::string& member) {
  set_metadata(member, {});
  set_current(member, {});
  state_.members.erase(member);
  described_members_.erase(member);
  transient_.confirmed_members.erase(member);
}

bool streams_group::is_gone() const {
  return !has_epoch_record_ && !has_target_record_ && !state_.topology && is_empty() && state_.targets.empty();
}

const streams_member* streams_group::find(std::string_view member) const {
  const auto found = state_.members.find(member);
  return found == state_.members.end() ? nullptr : &found->second;
}

const std::string* streams_group::find_instance(std::string_view instance_id) const {
  const auto found = instances_.find(instance_id);
  return found == instances_.end() ? nullptr : &found->second;
}

const name_set& streams_group::holders_of(const streams_task& task) const {
  static const name_set none;
  const auto found = holders_.find(task);
  return found == holders_.end() ? none : found->second;
}

bool streams_group::is_subscribed_to(std::string_view topic) const {
  return !is_empty() && (!state_.topology || readers_.contains(topic));
}

bool streams_group::has_owned(const streams_member& member, std::string_view topic, partition_id partition,
                              std::int32_t epoch) const {
  const auto reader = readers_.find(topic);
  if (reader == readers_.end()) return false;
  const streams_task task{task_role::active, reader->second, partition};
  for (const task_epochs* held : {&member.current.assigned, &member.current.revoking}) {
    if (const auto found = held->find(task); found != held->end()) return found->second <= epoch;
  }
  return false;
}

std::int32_t streams_group::endpoints_epoch() const {
  const auto has_endpoint = [](const auto& one) { return one.second.metadata.endpoint.has_value(); };
  if (std::ranges::none_of(state_.members, has_endpoint)) return 0;
  return static_cast<std::int32_t>(last_record_.value() % INT32_MAX) + 1;
}

}  // namespace moldau::coord
