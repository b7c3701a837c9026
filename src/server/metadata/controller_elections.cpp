#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/bytes/endian.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/handover.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/remote_log.hpp"

namespace moldau::metadata {

namespace {

/// A run of periodic elections makes no more than this (`QuorumController.MAX_ELECTIONS_PER_IMBALANCE`).
constexpr std::size_t max_elections = 1000;
/// `ElectionType`
constexpr std::int8_t type_preferred = 0;
constexpr std::int8_t type_unclean = 1;

using asked_partition = wire::protocol::alter_partition_request_types::partition_data;
using isr_member = wire::protocol::alter_partition_request_types::broker_state;

/// From version 3 on each member comes with the epoch in which the leader knows it.
std::vector<isr_member> members_of(const asked_partition& asked) {
  if (!asked.new_isr_with_epochs.empty()) return asked.new_isr_with_epochs;
  std::vector<isr_member> out;
  for (const broker_id id : asked.new_isr) out.push_back({.broker_id = id, .broker_epoch = -1});
  return out;
}

std::optional<broker_id> successor_of(const asked_partition& asked) {
  const auto field = std::ranges::find(asked.unknown_tags, successor_tag, &wire::unknown_tag::tag);
  if (field == asked.unknown_tags.end() || field->data.size() != sizeof(std::int32_t)) return std::nullopt;
  return broker_id(bytes::load_be<std::int32_t>(field->data.data()));
}

bool leads_preferred(const partition& p) {
  return !p.replicas.empty() && p.leader == p.replicas.front();
}

}  // namespace

result<void> controller::check_partition_change(const asked_partition& asked, broker_id sender,
                                                const partition* present) const {
  if (present == nullptr) return fail(errc::unknown_topic_or_partition);
  // The sender has read more of the log than this controller: its time is over, or not come yet.
  if (asked.leader_epoch > present->leader_epoch || asked.partition_epoch > present->partition_epoch) {
    return fail(errc::not_controller);
  }
  if (asked.leader_epoch < present->leader_epoch) return fail(errc::fenced_leader_epoch);
  if (sender != present->leader) return fail(errc::invalid_request);
  if (asked.partition_epoch < present->partition_epoch) return fail(errc::invalid_update_version);

  const auto members = members_of(asked);
  std::set<broker_id> ids;
  for (const auto& member : members) {
    const bool replica = std::ranges::find(present->replicas, member.broker_id) != present->replicas.end();
    if (!replica || !ids.insert(member.broker_id).second) return fail(errc::invalid_request);
  }
  const bool recovering = asked.leader_recovery_state != 0;
  if (!ids.contains(present->leader) || (recovering && (ids.size() > 1 || !present->recovering))) {
    return fail(errc::invalid_request);
  }
  const bool all_eligible = std::ranges::all_of(members, [&](const auto& member) {
    const broker_registration* broker = latest_.find_broker(member.broker_id);
    return broker != nullptr && broker->active() && (member.broker_epoch == -1 || member.broker_epoch == broker->epoch);
  });
  return all_eligible ? result<void>{} : fail(errc::ineligible_replica);
}

outcome<wire::protocol::alter_partition_response> controller::alter_partition(
    const wire::protocol::alter_partition_request& request, std::int64_t now_ms) {
  wire::protocol::alter_partition_response response;
  record_list out;
  const broker_registration* sender = latest_.find_broker(request.broker_id);
  if (sender == nullptr || sender->epoch != request.broker_epoch) {
    response.error_code = errc::stale_broker_epoch;
    return finish(std::move(response), std::move(out), now_ms);
  }
  for (const wire::unknown_tag& field : request.unknown_tags) {
    if (field.tag != remote_change_tag) continue;
    const auto done = change_remote_log(request.broker_id, field.data, out);
    if (!done) response.error_code = done.error().code;
    response.unknown_tags.push_back({.tag = remote_change_tag, .data = {}});
    return finish(std::move(response), std::move(out), now_ms);
  }
  std::set<std::pair<topic_id, partition_id>> seen;
  for (const auto& asked_topic : request.topics) {
    const topic* found = latest_.find_topic(asked_topic.topic_id);
    auto& to_topic = response.topics.emplace_back();
    to_topic.topic_id = asked_topic.topic_id;
    for (const auto& asked : asked_topic.partitions) {
      auto& to = to_topic.partitions.emplace_back();
      to.partition_index = asked.partition_index;
      const partition* present = found == nullptr ? nullptr : found->find(asked.partition_index);
      result<void> checked = found == nullptr ? result<void>(fail(errc::unknown_topic_id))
                                              : check_partition_change(asked, request.broker_id, present);
      // What the first of two changes made, the second can't know.
      if (checked && !seen.emplace(found->id, present->id).second) checked = fail(errc::invalid_update_version);
      if (!checked) {
        to.error_code = checked.error().code;
        continue;
      }
      const broker_change nobody_moves;
      partition_change next = change_of_partition(found->id, *found, *present, nobody_moves);
      next.isr.clear();
      for (const auto& member : members_of(asked)) next.isr.push_back(member.broker_id);
      next.recovering = asked.leader_recovery_state != 0;
      next.successor = successor_of(asked);
      next.has_early_records = std::ranges::contains(asked.unknown_tags, early_records_tag, &wire::unknown_tag::tag);
      if (auto record = next.build()) out.push_back(*std::move(record));
      if (const auto named = sessions_.find(next.successor.value_or(no_broker)); named != sessions_.end()) {
        named->second.succession_offset = next_offset_.value() + std::ssize(out) - 1;
      }
    }
  }
  auto done = finish(std::move(response), std::move(out), now_ms);
  for (auto& to_topic : done.response.topics) {
    for (auto& to : to_topic.partitions) {
      if (to.error_code != errc::none) continue;
      const partition& now = *latest_.find_topic(to_topic.topic_id)->find(to.partition_index);
      // The leader has to hear of its successor from the metadata.
      if (now.leader != request.broker_id) {
        to.error_code = errc::new_leader_elected;
        continue;
      }
      to.leader_id = now.leader;
      to.leader_epoch = now.leader_epoch;
      to.isr = now.isr;
      to.leader_recovery_state = now.recovering ? 1 : 0;
      to.partition_epoch = now.partition_epoch;
    }
  }
  return done;
}

result<void> controller::elect(const topic* of, std::string_view name, partition_id id, election how,
                               record_list& out) const {
  if (of == nullptr) return fail(errc::unknown_topic_or_partition, fmt::format("No such topic as {}", name));
  const partition* p = of->find(id);
  if (p == nullptr) {
    return fail(errc::unknown_topic_or_partition, fmt::format("No such partition as {}-{}", name, id.value()));
  }
  const bool needed = how == election::unclean ? p->leader == no_broker : !leads_preferred(*p);
  if (!needed) return fail(errc::election_not_needed);
  const broker_change nobody_moves;
  partition_change next = change_of_partition(of->id, *of, *p, nobody_moves);
  next.election = how;
  // Lose as little as possible: take the best log among the replicas that are up.
  if (how == election::unclean) next.compared.best = compare_replicas(next, 0).best;
  auto record = next.build();
  if (!record) {
    return fail(how == election::unclean ? errc::eligible_leaders_not_available : errc::preferred_leader_not_available);
  }
  out.push_back(*std::move(record));
  return {};
}

outcome<wire::protocol::elect_leaders_response> controller::elect_leaders(
    const wire::protocol::elect_leaders_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::elect_leaders_response response;
  record_list out;
  if (request.election_type != type_preferred && request.election_type != type_unclean) {
    response.error_code = errc::invalid_request;
    return finish(std::move(response), std::move(out), now_ms);
  }
  const election how = request.election_type == type_unclean ? election::unclean : election::preferred;
  // Without a list those that need none are left out of the answer.
  const bool all = !request.topic_partitions;
  const auto elect_in = [&](const topic* found, std::string_view name, const std::vector<partition_id>& partitions) {
    decltype(response.replica_election_results)::value_type to{.topic = arena.store(name)};
    for (const partition_id id : partitions) {
      const auto done = elect(found, name, id, how, out);
      if (all && !done && done.error().code == errc::election_not_needed) continue;
      auto& of = to.partition_result.emplace_back();
      of.partition_id = id;
      of.error_message.reset();
      if (done) continue;
      of.error_code = done.error().code;
      if (!done.error().message.empty()) of.error_message = arena.store(std::string_view(done.error().message));
    }
    if (!all || !to.partition_result.empty()) response.replica_election_results.push_back(std::move(to));
  };
  if (all) {
    latest_.topics.for_each([&](const topic_id&, const auto& t) {
      std::vector<partition_id> partitions;
      for (const auto& p : t->partitions) partitions.push_back(p->id);
      elect_in(t.get(), t->name, partitions);
    });
  } else {
    std::set<std::pair<std::string_view, partition_id>> seen;
    for (const auto& asked : *request.topic_partitions) {
      std::vector<partition_id> partitions;
      for (const partition_id id : asked.partitions) {
        if (seen.emplace(asked.topic, id).second) partitions.push_back(id);
      }
      elect_in(latest_.find_topic(asked.topic), asked.topic, partitions);
    }
  }
  return finish(std::move(response), std::move(out), now_ms);
}

bool controller::elect_preferred(record_list& out) const {
  bool more = false;
  latest_.topics.for_each([&](const topic_id&, const auto& held) {
    const topic& t = *held;
    for (const auto& p : t.partitions) {
      if (more) return;
      if (leads_preferred(*p) || p->is_handing_over) continue;
      static_cast<void>(elect(&t, t.name, p->id, election::preferred, out));
      more = out.size() >= max_elections;
    }
  });
  return more;
}

bool controller::elect_unclean(record_list& out) const {
  return index_.any(no_broker, latest_, [&](const topic& t, const partition& p) {
    if (unclean_elections(t)) static_cast<void>(elect(&t, t.name, p.id, election::unclean, out));
    return out.size() >= max_elections;
  });
}

}  // namespace moldau::metadata
