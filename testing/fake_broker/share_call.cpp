#include "testing/fake_broker/share_call.hpp"

#include <algorithm>

#include "testing/fake_broker/group_call.hpp"

namespace moldau::testing::fake {
namespace {

constexpr std::int8_t share_release = 2;
constexpr std::int8_t share_renew = 4;

void unlock(share_delivery& record, const fake_broker_options& options) {
  record.owner.clear();
  if (record.count >= options.share_delivery_limit) record.is_finished = true;
}

void advance_start(share_partition& state, offset log_start) {
  state.start = std::max(state.start, log_start);
  while (!state.deliveries.empty()) {
    const auto first = state.deliveries.begin();
    if (first->first > state.start || (first->first == state.start && !first->second.is_finished)) return;
    if (first->first == state.start) ++state.start;
    state.deliveries.erase(first);
  }
}

partition* partition_by_id(cluster& in, const topic_id_partition& key) {
  const topic* const of = in.find(key.topic);
  return of == nullptr ? nullptr : in.find({of->name, key.partition});
}

}  // namespace

share_group* find_share_group(const call& what, std::string_view id) {
  const auto found = what.in.share_groups.find(id);
  if (found == what.in.share_groups.end()) return nullptr;
  share_group& group = found->second;
  if (std::erase_if(group.members, [&](const auto& one) { return one.second.expires_at <= what.now(); }) > 0) {
    ++group.epoch;
  }
  std::erase_if(group.sessions, [&](const auto& one) { return !what.in.connections.contains(one.second.connection); });
  std::erase_if(group.partitions, [&](const auto& one) { return partition_by_id(what.in, one.first) == nullptr; });
  for (auto& [key, state] : group.partitions) {
    const partition_log& log = partition_by_id(what.in, key)->log;
    for (auto& [at, record] : state.deliveries) {
      if (record.owner.empty()) continue;
      const bool is_held = record.locked_until > what.now() && record.acquired_under == log.epoch() &&
                           group.sessions.contains({record.acquired_on, record.owner});
      if (!is_held) unlock(record, what.in.options);
    }
    advance_start(state, log.start());
  }
  return &group;
}

share_group* make_share_group(const call& what, std::string_view id) {
  if (what.in.groups.contains(id)) return nullptr;
  what.in.share_groups.try_emplace(std::string(id));
  return find_share_group(what, id);
}

errc check_empty_share_group(const call& what, std::string_view id, bool may_create) {
  if (const errc wrong = coordinates(what, id); wrong != errc::none) return wrong;
  const share_group* const group = may_create ? make_share_group(what, id) : find_share_group(what, id);
  if (group == nullptr) return errc::group_id_not_found;
  return group->members.empty() ? errc::none : errc::non_empty_group;
}

result<partition*> led_partition(const call& what, const topic_id_partition& key) {
  partition* const found = partition_by_id(what.in, key);
  if (found == nullptr) return fail(errc::unknown_topic_id);
  if (found->leader != what.on.id) return fail(errc::not_leader_or_follower);
  return found;
}

errc check_share_session(const call& what, share_group* group, std::string_view member, std::int32_t epoch) {
  if (group == nullptr || member.empty()) return errc::share_session_not_found;
  // Other injected errors are the partitions'.
  if (what.refused == errc::share_session_not_found || what.refused == errc::invalid_share_session_epoch ||
      what.refused == errc::share_session_limit_reached) {
    end_share_session(what, *group, member);
    return *what.refused;
  }
  const std::pair key(what.on.id, std::string(member));
  if (epoch == 0) group->sessions[key] = {.connection = what.connection};
  const auto found = group->sessions.find(key);
  if (found == group->sessions.end()) return errc::share_session_not_found;
  if (epoch != -1 && epoch != found->second.epoch) return errc::invalid_share_session_epoch;
  ++found->second.epoch;
  return errc::none;
}

void end_share_session(const call& what, share_group& group, std::string_view member) {
  group.sessions.erase({what.on.id, std::string(member)});
  what.in.changed();
}

errc apply_acknowledgements(const call& what, share_group& group, std::string_view member,
                            const topic_id_partition& key, const std::vector<share_acknowledgement>& all) {
  if (const auto led = led_partition(what, key); !led) return led.error().code;
  const auto state = group.partitions.find(key);
  if (state == group.partitions.end()) return errc::invalid_record_state;
  auto& deliveries = state->second.deliveries;
  for (const auto& [at, type] : all) {
    if (type < 0 || type > share_renew) return errc::invalid_request;
    if (at < state->second.start) continue;
    if (!deliveries.contains(at) || deliveries.at(at).owner != member) return errc::invalid_record_state;
  }
  for (const auto& [at, type] : all) {
    if (at < state->second.start) continue;
    share_delivery& record = deliveries.at(at);
    if (type == share_renew) {
      record.locked_until = what.now() + std::chrono::milliseconds(what.in.options.share_lock_duration_ms);
    } else {
      record.is_finished = type != share_release;
      unlock(record, what.in.options);
    }
  }
  what.in.changed();
  return errc::none;
}

}  // namespace moldau::testing::fake
