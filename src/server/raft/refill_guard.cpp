#include "server/raft/refill_guard.hpp"

#include <algorithm>

namespace moldau::raft {

void refill_guard::begin(std::optional<std::int64_t> founding_ms) {
  is_active_ = has_begun_ = true;
  founding_ms_ = founding_ms;
}

void refill_guard::follow(broker_id leader) {
  if (!reports_.contains(leader)) founding_ms_.reset();
}

std::vector<broker_id> refill_guard::unheard(const voter_set& voters) const {
  std::vector<broker_id> out;
  if (!is_active_) return out;
  out.assign(stored_voters_.begin(), stored_voters_.end());
  if (out.empty()) {
    for (const voter& v : voters) out.push_back(v.key.id);
  }
  std::erase_if(out, [&](broker_id id) { return id == self_.id || reports_.contains(id); });
  return out;
}

std::optional<log_end> refill_guard::best_log(const voter_set& voters) const {
  if (!(voters.contains(self_) || was_voter(self_.id)) || !unheard(voters).empty()) return std::nullopt;
  log_end best;
  for (const auto& [id, end] : reports_) {
    if (end.reaches(best)) best = end;
  }
  return best;
}

bool refill_guard::allows(log_end candidate, const voter_set& voters, std::int64_t now_ms) const {
  if (!is_active_) return true;
  if (!candidate.reaches(required_)) return false;
  if (const auto best = best_log(voters)) return candidate.reaches(*best);
  return may_found(voters, now_ms);
}

bool refill_guard::may_follow(const voter_set& voters, std::int64_t now_ms) const {
  if (!is_active_ || !voters.contains(self_)) return true;
  // The log was cut back to voters that have left, and may never answer. Such damage leaves the epoch known.
  const auto has_left = [&](const voter& v) { return !was_voter(v.key.id); };
  if (!stored_voters_.empty() && std::ranges::any_of(voters, has_left)) return true;
  // Every majority that included this replica must include one of them too.
  const std::size_t needed = std::min(voters.size() - voters.size() / 2, voters.size() - 1);
  return epochs_known_.size() >= needed || may_found(voters, now_ms);
}

bool refill_guard::may_found(const voter_set& voters, std::int64_t now_ms) const {
  return founding_ms_ && now_ms >= *founding_ms_ && (reports_.size() + 1) * 2 > voters.size() &&
         std::ranges::all_of(reports_, [](const auto& one) { return one.second.end == offset(0); });
}

bool refill_guard::is_refilled(log_end own, offset synced, const voter_set& voters) const {
  if (!own.reaches(required_)) return false;
  if (has_caught_up(synced)) return true;
  const auto best = best_log(voters);
  return best && synced == own.end && own.reaches(*best);
}

bool refill_guard::is_required_lost(log_end own, const voter_set& voters) const {
  if (!is_active_ || own.reaches(required_)) return false;
  const auto best = best_log(voters);
  return best && !best->reaches(required_);
}

}  // namespace moldau::raft
