// The leader's part of a planned change of leader (metadata/handover.hpp).
#include <algorithm>
#include <optional>
#include <vector>

#include "core/base/assert.hpp"
#include "server/replica/partition.hpp"

namespace moldau::replica {

void partition::note_early_records(offset end) {
  MOLDAU_ASSERT(leads_ && !is_leaving() && end <= log_.log_end());
  // The only replica acknowledges nothing before it is committed.
  if (state().replicas.size() == 1) return;
  leadership_.note_early_records(end);
  acknowledged_end_ = std::max(acknowledged_end_, end);
  if (state().has_early_records || announced_in_ == state().partition_epoch || leadership_.has_open_proposal()) return;
  announced_in_ = state().partition_epoch;
  propose(leadership_.in_sync_without(no_broker, log_.options().min_in_sync_replicas));
}

bool partition::has_lagging_candidate() const {
  return leads_ && std::ranges::any_of(leadership_.candidates(around_.brokers), [&](broker_id id) {
           return !leadership_.has_early_records(id, high_watermark());
         });
}

bool partition::has_only_copy() const {
  return leads_ && acknowledged_end_ > high_watermark() && std::ranges::none_of(state().replicas, [&](broker_id id) {
           return leadership_.has_early_records(id, high_watermark());
         });
}

void partition::name_any_successor() {
  MOLDAU_ASSERT(is_leaving());
  if (leadership_.has_open_proposal()) return;
  for (const broker_id id : leadership_.candidates(around_.brokers)) {
    if (!state().is_in_sync(id) || !leadership_.has_early_records(id, high_watermark())) continue;
    return propose(leadership_.in_sync_without(no_broker, log_.options().min_in_sync_replicas), id);
  }
}

void partition::continue_handover() {
  if (!leads_ || closed_ || !state().is_handing_over) {
    handover_timer_.reset();
    is_handover_overdue_ = false;
    return;
  }
  if (handover_timer_ == nullptr && !is_handover_overdue_) {
    handover_timer_ = world_.post_at(world_.now() + handover_time_max, [this] {
      const auto fired = std::move(handover_timer_);
      is_handover_overdue_ = true;
      continue_handover();
    });
  }
  if (leadership_.has_open_proposal()) return;
  const std::vector<broker_id> candidates = leadership_.candidates(around_.brokers);
  const broker_id next = !candidates.empty() && state().is_in_sync(candidates.front()) ? candidates.front() : no_broker;
  const std::int32_t min_in_sync = log_.options().min_in_sync_replicas;
  if (leadership_.has_early_records(next, high_watermark())) {
    propose(leadership_.in_sync_without(no_broker, min_in_sync), next);
  } else if (is_handover_overdue_) {
    propose(leadership_.in_sync_without(next, min_in_sync), no_broker);
  }
}

}  // namespace moldau::replica
