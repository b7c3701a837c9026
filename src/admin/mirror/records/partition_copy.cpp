#include "admin/mirror/records/partition_copy.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/copy/messages.hpp"
#include "core/base/assert.hpp"

namespace moldau::mirror {
namespace {

/// Longer than an election.
constexpr std::chrono::seconds tolerated_failure_time(15);
/// The producers' default timeout.
constexpr std::chrono::minutes tolerated_transaction_time(1);

}  // namespace

void partition_copy::change_phase(phase from, phase to) {
  MOLDAU_ASSERT(phase_ == from);
  MOLDAU_ASSERT(tail_.has_value() == (to != phase::unread));
  // Fetching below the copy's end would write records twice.
  MOLDAU_ASSERT(!tail_ || next_ >= tail_->end);
  MOLDAU_ASSERT(from != phase::unread || proof_ == proof::missing);
  phase_ = to;
}

void partition_copy::begin_fetch() {
  MOLDAU_ASSERT(is_active() && !awaits_report);
  change_phase(phase::idle, phase::fetching);
}

void partition_copy::begin_append() {
  change_phase(phase::fetching, phase::appending);
}

void partition_copy::finish_round() {
  if (std::exchange(is_tail_doubtful_, false)) tail_.reset();
  if (!tail_) proof_ = proof::missing;
  change_phase(phase::appending, tail_ ? phase::idle : phase::unread);
}

offset partition_copy::route_fetch(const std::shared_ptr<peer::connection>& connection, leader_epoch epoch,
                                   rt::time_point now) {
  MOLDAU_ASSERT(phase_ == phase::fetching);
  const bool has_expired = proof_ == proof::proven && tail_->last && now >= proven_until_;
  if (has_expired || connection_.lock() != connection || epoch_ != epoch) proof_ = proof::missing;
  connection_ = connection;
  epoch_ = epoch;
  return proof_ != proof::proven && tail_->last ? tail_->end - 1 : next_;
}

void partition_copy::fail_fetch() {
  MOLDAU_ASSERT(phase_ == phase::fetching);
  if (proof_ == proof::proven) proof_ = proof::missing;
  read_replica.reset();
}

void partition_copy::begin_comparison() {
  MOLDAU_ASSERT(phase_ == phase::fetching && proof_ == proof::missing && tail_->last);
  proof_ = proof::comparing;
  ++comparisons_;
}

void partition_copy::end_comparison(bool has_passed) {
  MOLDAU_ASSERT(proof_ == proof::comparing);
  proof_ = has_passed ? proof::compared : proof::missing;
}

void partition_copy::confirm_history(rt::time_point until) {
  MOLDAU_ASSERT(phase_ == phase::fetching);
  proof_ = proof::proven;
  proven_until_ = until;
}

void partition_copy::note_passed(offset end) {
  MOLDAU_ASSERT(tail_ && !tail_->last && end >= next_);
  MOLDAU_ASSERT(phase_ != phase::appending || proof_ == proof::proven);
  next_ = tail_->start = tail_->end = end;
}

void partition_copy::note_trimmed(offset start) {
  if (tail_) tail_->start = std::max(tail_->start, start);
}

void partition_copy::note_appended(const fingerprint& last) {
  MOLDAU_ASSERT(phase_ == phase::appending && proof_ == proof::proven && last.end > tail_->end);
  next_ = tail_->end = last.end;
  tail_->last = last;
}

void partition_copy::lose_tail() {
  MOLDAU_ASSERT(phase_ == phase::appending);
  tail_.reset();
}

void partition_copy::note_emptied(offset start) {
  MOLDAU_ASSERT(phase_ == phase::fetching);
  tail_ = log_tail{.start = tail_->end, .end = tail_->end};
  next_ = std::max(next_, start);
  proof_ = proof::missing;
}

void partition_copy::set_tail(const log_tail& found, std::int64_t now_ms) {
  tail_ = found;
  if (tail_->last && found.end <= progress.foreign_end) tail_->last->epoch = no_leader_epoch;
  next_ = found.end;
  change_phase(phase::unread, phase::idle);
  withheld_from = no_offset;
  // A killed process may not have reported its reason for a key check. That reason holds for the stored times too,
  // which are no later than its own.
  if (found.end > progress.end && may_miss_tombstones(now_ms)) request_key_check();
  if (found.end < progress.end) {
    // The destination has lost records.
    progress.caught_up_ms = filling_since_ms_ = -1;
    awaits_report = tombstone_retention_ms.has_value();
  }
  progress.end = found.end;
}

bool partition_copy::may_miss_tombstones(std::int64_t now_ms) const {
  if (!tombstone_retention_ms || tail_->is_empty()) return false;
  // A tombstone that the copy lacks is younger than either time. Half of its retention is kept as a margin.
  const std::int64_t safe_ms = std::max(progress.caught_up_ms, filling_since_ms_);
  return safe_ms < 0 || now_ms - safe_ms >= *tombstone_retention_ms / 2;
}

void partition_copy::release(offset end, rt::time_point now) {
  released_end = std::max(released_end, end);
  if (withheld_from != no_offset && withheld_from < end && !is_failing()) retry_at = now;
}

void partition_copy::request_key_check() {
  progress.needs_key_check = true;
  ++key_check_requests;
}

void partition_copy::note_fetch(broker_id leader, bool has_gap, std::int64_t now_ms) {
  // Each replica has its own cleaner: one may have had a value whose tombstone the next has removed.
  if (std::exchange(leader_, leader) != leader) filling_since_ms_ = -1;
  if (tail_->is_empty()) filling_since_ms_ = now_ms;
  if (has_gap && may_miss_tombstones(now_ms)) request_key_check();
}

void partition_copy::note_success(offset source_end, std::int64_t sent_ms) {
  ++successes;
  progress.end = tail_->end;
  progress.source_end = source_end;
  if (!progress.is_stopped) progress.problem.clear();
  failing_since_.reset();
  lacks_space = false;
  if (goal_ && progress.end >= goal_->first) progress.caught_up_ms = std::exchange(goal_, std::nullopt)->second;
  if (progress.end >= source_end) {
    progress.caught_up_ms = sent_ms;
  } else if (!goal_) {
    goal_.emplace(source_end, sent_ms);
  }
}

bool partition_copy::note_failure(const std::string& message, rt::time_point now) {
  if (!failing_since_) failing_since_ = now;
  last_failure_ = message;
  if (!is_active() || now - *failing_since_ < tolerated_failure_time) return false;
  return std::exchange(progress.problem, message).empty();
}

bool partition_copy::note_open_transaction(offset stable_end, rt::time_point now) {
  if (std::exchange(open_transaction_, stable_end) != stable_end) {
    held_since_ = now;
    has_reported_transaction_ = false;
  }
  if (stable_end == no_offset || now - held_since_ < tolerated_transaction_time) return false;
  return !std::exchange(has_reported_transaction_, true);
}

void partition_copy::note_offline(bool is_offline, rt::time_point now) {
  offline_since_ = is_offline ? std::optional(offline_since_.value_or(now)) : std::nullopt;
}

std::optional<std::string> partition_copy::find_blocker(rt::duration time, rt::time_point now) const {
  if (offline_since_ && now - *offline_since_ >= time) return copy::name_of(name) + " has no leader at the source";
  // A failing copy no longer sees whether the transaction has ended.
  if (open_transaction_ == no_offset || is_failing() || now - held_since_ < time) return std::nullopt;
  return fmt::format(
      "an open transaction at the source holds back the last records of {}, from offset {} ('moldau transaction list' "
      "shows it)",
      copy::name_of(name), open_transaction_.value());
}

std::optional<std::string> partition_copy::find_lasting_failure(rt::duration time, rt::time_point now) const {
  if (!failing_since_ || now - *failing_since_ < time) return std::nullopt;
  return last_failure_;
}

}  // namespace moldau::mirror
