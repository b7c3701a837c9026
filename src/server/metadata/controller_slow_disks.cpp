// A crawling disk leaves the in-sync replicas, and loses its leads, wherever enough other replicas are well.
#include <algorithm>
#include <utility>

#include "server/metadata/controller.hpp"
#include "server/metadata/partition_change.hpp"

namespace moldau::metadata {

disk_pace controller::pace_of(broker_id broker, const partition& p) const {
  const auto found = sessions_.find(broker);
  if (found == sessions_.end()) return disk_pace::well;
  const directory_id directory = p.directory_of(broker);
  const bool is_unknown = directory == migrating_directory || directory == unassigned_directory;
  disk_pace out = disk_pace::well;
  for (const disk_report& one : found->second.slow_disks) {
    if (is_unknown || one.directory == directory) out = std::max(out, one.pace);
  }
  return out;
}

void controller::demote_crawling_replicas(broker_id broker, record_list& out) {
  session& own = sessions_.at(broker);
  if (!std::ranges::contains(own.slow_disks, disk_pace::crawling, &disk_report::pace)) return;
  index_.any(broker, latest_, [&](const topic& t, const partition& p) {
    if (!has_replica(p.isr, broker) || pace_of(broker, p) != disk_pace::crawling) return false;
    const broker_change change{.removed = broker};
    partition_change next = change_of_partition(t.id, t, p, change);
    const auto well_count = std::ranges::count_if(next.isr, [&](broker_id id) {
      return next.acceptable(id) && is_responsive(id) && pace_of(id, p) == disk_pace::well;
    });
    if (std::cmp_less(well_count, in_sync_needed(next.min_insync_replicas, p))) return false;
    // The new epoch fences its fetches until it knows of this change. The leader would wait for it again otherwise.
    next.new_epoch = true;
    if (auto record = next.build()) out.push_back(*std::move(record));
    if (p.leader == broker) {
      own.lost_leads.emplace(next_offset_ + (std::ssize(out) - 1),
                             replica_report{.partition = {t.id, p.id}, .current_epoch = p.leader_epoch});
    }
    return false;
  });
}

std::vector<replica_report> controller::take_lost_leads(session& of, offset applied) const {
  of.lost_leads.erase(of.lost_leads.begin(), of.lost_leads.upper_bound(applied));
  std::vector<replica_report> committed;
  for (const auto& [at, lead] : of.lost_leads) {
    if (at < committed_end_) committed.push_back(lead);
  }
  return committed;
}

}  // namespace moldau::metadata
