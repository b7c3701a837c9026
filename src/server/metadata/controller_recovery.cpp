// Elections after crashes and damage, decided by the reports that brokers send with their heartbeats.
#include <algorithm>
#include <limits>
#include <utility>

#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/log_comparison.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/partition_records.hpp"

namespace moldau::metadata {

std::optional<std::int64_t> controller::last_contact_ms(broker_id id) const {
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? std::nullopt : std::optional(found->second.last_contact_ms);
}

bool controller::is_responsive(broker_id id) const {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.responsive;
}

const controller::reported_replica* controller::find_report(broker_id id, const topic_id& topic,
                                                            const partition& p) const {
  const auto of_broker = sessions_.find(id);
  if (of_broker == sessions_.end()) return nullptr;
  const auto found = of_broker->second.reports.find({topic, p.id});
  // In a later epoch the replica may have fetched or truncated since.
  if (found == of_broker->second.reports.end() || found->second.report.current_epoch != p.leader_epoch) return nullptr;
  return &found->second;
}

void controller::store_reports(session& of, const wire::protocol::broker_heartbeat_request& request,
                               std::int64_t now_ms) {
  const auto disks = std::ranges::find(request.unknown_tags, disk_reports_tag, &wire::unknown_tag::tag);
  of.slow_disks = decode_disk_reports(disks == request.unknown_tags.end() ? bytes_view() : disks->data);
  const auto before = std::exchange(of.reports, {});
  const auto field = std::ranges::find(request.unknown_tags, replica_reports_tag, &wire::unknown_tag::tag);
  const auto reports = field == request.unknown_tags.end() ? std::nullopt : decode_replica_reports(field->data);
  of.sends_reports = reports.has_value();
  if (!reports) return;
  for (const replica_report& one : *reports) {
    const auto known = before.find(one.partition);
    const bool is_repeated = known != before.end() && known->second.report.current_epoch == one.current_epoch;
    of.reports[one.partition] = {.report = one, .since_ms = is_repeated ? known->second.since_ms : now_ms};
  }
}

bool controller::has_sound_successor(const topic& t, const partition& p, broker_id damaged) const {
  const broker_change change{.unclean = damaged};
  const partition_change next = change_of_partition(t.id, t, p, change);
  const auto is_sound = [&](broker_id id) {
    const reported_replica* told = find_report(id, t.id, p);
    return next.acceptable(id) && is_responsive(id) &&
           (told == nullptr || told->report.condition != log_condition::corrupt);
  };
  return std::ranges::any_of(next.isr.empty() ? p.eligible_leader_replicas : next.isr, is_sound);
}

void controller::replace_short_leader(const topic& t, const partition& p, broker_id follower, record_list& out) const {
  if (p.leader == no_broker || p.leader == follower) return;
  const broker_change change{.unclean = p.leader};
  partition_change next = change_of_partition(t.id, t, p, change);
  // Otherwise the leader may have committed records without this follower, and only the operator can choose a log.
  const bool is_waited_for = p.isr.size() < in_sync_needed(next.min_insync_replicas, p) &&
                             (has_replica(p.eligible_leader_replicas, follower) ||
                              has_replica(p.last_known_eligible_leader_replicas, follower));
  if (!(has_replica(p.isr, follower) || is_waited_for) || !next.acceptable(follower)) return;
  next.isr = {follower};
  if (auto record = next.build()) out.push_back(*std::move(record));
}

void controller::demote_damaged_replicas(const broker_registration& broker, record_list& out) const {
  for (const auto& [id, told] : sessions_.at(broker.id).reports) {
    if (told.report.condition == log_condition::intact) continue;
    const topic* t = latest_.find_topic(id.topic);
    const partition* p = t == nullptr ? nullptr : t->find(id.partition);
    if (p == nullptr || !has_replica(p->replicas, broker.id)) continue;
    if (told.report.condition == log_condition::ahead_of_leader) {
      if (told.report.current_epoch == p->leader_epoch) replace_short_leader(*t, *p, broker.id, out);
      continue;
    }
    const broker_change change{.unclean = broker.id};
    partition_change next = change_of_partition(t->id, *t, *p, change);
    if (told.report.condition == log_condition::corrupt) {
      // It keeps its log as long as no other replica could fill it again.
      if (told.report.current_epoch != p->leader_epoch || !has_sound_successor(*t, *p, broker.id)) continue;
      // The leader must forget the replica's progress, or it would take it back in sync while it truncates.
      next.new_epoch = true;
    } else if (!broker.fenced || !has_replica(p->eligible_leader_replicas, broker.id)) {
      // A broker registers before it opens its logs: after a clean stop it is still eligible when it finds the loss.
      continue;
    }
    if (auto record = next.build()) out.push_back(*std::move(record));
  }
}

void controller::raise_leader_epochs(const broker_registration& broker, record_list& out) const {
  if (!broker.fenced) return;
  for (const auto& [id, told] : sessions_.at(broker.id).reports) {
    // A broker asks for this before its replicas have roles.
    if (told.report.current_epoch != no_leader_epoch) continue;
    const topic* t = latest_.find_topic(id.topic);
    const partition* p = t == nullptr ? nullptr : t->find(id.partition);
    if (p == nullptr || !has_replica(p->replicas, broker.id) || told.report.last_epoch <= p->leader_epoch) continue;
    // Later elections need epochs too.
    if (told.report.last_epoch.value() > std::numeric_limits<std::int32_t>::max() / 2) continue;
    // A PartitionChangeRecord adds only one. The reported epoch itself has had another leader.
    partition raised = *p;
    raised.leader_epoch = told.report.last_epoch + 1;
    ++raised.partition_epoch;
    out.push_back(partition_to_record(t->id, raised, metadata_version()));
  }
}

log_comparison controller::compare_replicas(const partition_change& next, std::int64_t now_ms) const {
  const partition& p = *next.before;
  const auto& last_known = p.last_known_eligible_leader_replicas;
  std::vector<replica_standing> all;
  for (const broker_id id : p.replicas) {
    replica_standing& one = all.emplace_back();
    one.id = id;
    one.candidate = has_replica(last_known, id) || has_replica(p.eligible_leader_replicas, id);
    one.last_leader = !last_known.empty() && last_known.front() == id;
    if (!next.acceptable(id) || !is_responsive(id)) continue;
    if (const reported_replica* told = find_report(id, next.topic, p)) {
      one.present = true;
      one.report = told->report;
      one.present_since_ms = told->since_ms;
    } else {
      one.present = !sessions_.at(id).sends_reports;
    }
  }
  // A log that only cut off an unfinished write waits for the other candidates, but not for one with a new disk.
  const auto is_torn = [](const replica_standing& one) {
    return one.candidate && one.report && one.report->condition == log_condition::torn;
  };
  if (std::ranges::any_of(all, is_torn)) {
    for (replica_standing& one : all) {
      const broker_registration* broker = latest_.find_broker(one.id);
      const bool runs = broker != nullptr && broker->active() && is_responsive(one.id);
      if (runs && !next.acceptable(one.id)) one.candidate = false;
    }
  }
  log_comparison out = compare_logs(all, now_ms, options_.session_timeout_ms);
  // A lone replica may have been restored from a snapshot. If it couldn't commit anyway, it waits for a second one.
  const bool misses_candidate =
      std::ranges::any_of(all, [](const replica_standing& one) { return one.candidate && !one.present; });
  if (misses_candidate && std::ranges::count(all, true, &replica_standing::present) == 1 &&
      in_sync_needed(next.min_insync_replicas, p) > 1) {
    out.decided = false;
  }
  return out;
}

void controller::elect_for_leaderless(broker_id heard_from, std::int64_t now_ms, record_list& out) const {
  index_.any(no_broker, latest_, [&](const topic& t, const partition& p) {
    if (!has_replica(p.replicas, heard_from)) return false;
    const broker_change nobody_moves;
    partition_change next = change_of_partition(t.id, t, p, nobody_moves);
    if (!next.acceptable(heard_from)) return false;
    if (next.elr) next.compared = compare_replicas(next, now_ms);
    if (auto record = next.build()) out.push_back(*std::move(record));
    return false;
  });
}

}  // namespace moldau::metadata
