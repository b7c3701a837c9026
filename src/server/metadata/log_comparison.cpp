#include "server/metadata/log_comparison.hpp"

#include <algorithm>

namespace moldau::metadata {
namespace {

bool is_better_log(const replica_report& a, const replica_report& b) {
  // A log that retention has emptied has no epoch, but its end still counts.
  const bool both_have_epochs = a.last_epoch != no_leader_epoch && b.last_epoch != no_leader_epoch;
  if (both_have_epochs && a.last_epoch != b.last_epoch) return a.last_epoch > b.last_epoch;
  if (a.log_end != b.log_end) return a.log_end > b.log_end;
  return a.condition < b.condition;
}

/// The best reported log. With `vouched`, some candidate is undamaged.
const replica_standing* find_best_log(std::span<const replica_standing> replicas, bool vouched) {
  const replica_standing* best = nullptr;
  for (const replica_standing& one : replicas) {
    if (!one.report || (vouched && !one.candidate)) continue;
    if (best == nullptr || is_better_log(*one.report, *best->report)) best = &one;
  }
  if (!vouched) return best;
  // Another replica may end in a later epoch that was never committed. It is safe only if it extends the best log.
  for (const replica_standing& one : replicas) {
    if (one.report && one.report->last_epoch == best->report->last_epoch &&
        one.report->log_end > best->report->log_end) {
      best = &one;
    }
  }
  return best;
}

/// A candidate that runs but doesn't report; the last leader if it is one.
const replica_standing* find_unreported(std::span<const replica_standing> replicas) {
  const replica_standing* found = nullptr;
  for (const replica_standing& one : replicas) {
    if (one.candidate && one.present && !one.report && (found == nullptr || one.last_leader)) found = &one;
  }
  return found;
}

}  // namespace

log_comparison compare_logs(std::span<const replica_standing> replicas, std::int64_t now_ms, std::int64_t grace_ms) {
  const auto candidates_at_least = [&](log_condition worst) {
    return std::ranges::count_if(replicas, [&](const replica_standing& one) {
      return one.candidate && one.report && one.report->condition <= worst;
    });
  };
  const auto intact = candidates_at_least(log_condition::intact);
  const auto synced = candidates_at_least(log_condition::torn);
  const auto undamaged = candidates_at_least(log_condition::unsynced);
  const bool all_replicas = std::ranges::all_of(replicas, &replica_standing::present);
  const bool all_candidates =
      std::ranges::all_of(replicas, [](const replica_standing& one) { return !one.candidate || one.present; });
  const bool waited = std::ranges::all_of(replicas, [&](const replica_standing& one) {
    return !one.candidate || !one.present || now_ms - one.present_since_ms >= grace_ms;
  });

  // Without better evidence, follow Apache Kafka: the last leader returns, and the election counts as unclean.
  const replica_standing* unreported = find_unreported(replicas);
  if (unreported != nullptr && synced == 0 && (unreported->last_leader || undamaged == 0)) {
    return {.best = unreported->id, .decided = all_candidates, .lossless = false};
  }
  const replica_standing* best = find_best_log(replicas, undamaged > 0);
  if (best == nullptr) return {};
  const bool at_once = all_replicas || intact >= 2 || (all_candidates && (intact >= 1 || undamaged >= 2));
  const bool after_grace = intact >= 1 || synced >= 2 || (all_candidates && undamaged >= 1);
  return {.best = best->id, .decided = at_once || (after_grace && waited), .lossless = undamaged > 0};
}

}  // namespace moldau::metadata
