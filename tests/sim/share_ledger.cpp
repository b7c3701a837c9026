#include "tests/sim/share_ledger.hpp"

#include <fmt/format.h>

namespace moldau::scenarios {

void share_ledger::fail(const place& where, std::string_view why) {
  out_.fail(fmt::format("offset {} of {}-{} {}", where.at.value(), where.partition.topic,
                        where.partition.partition.value(), why));
}

share_ledger::entry& share_ledger::check_value(const place& where, const std::string& value) {
  entry& one = entries_[where];
  if (one.value.value_or(value) != value) fail(where, fmt::format("is {} and {}", *one.value, value));
  one.value = value;
  return one;
}

void share_ledger::note_produced(const place& where, const std::string& key, const std::string& value) {
  check_value(where, value).key = key;
}

void share_ledger::note_delivered(const place& where, const std::string& value, std::int16_t count,
                                  const exchange& how) {
  entry& one = check_value(where, value);
  if (count < 1 || count > delivery_limit_) fail(where, fmt::format("has the delivery count {}", count));
  if (one.finished && how.sent > one.finished->received && how.epoch_before >= one.finished->epoch_after) {
    fail(where, "is delivered after its acknowledgement has succeeded");
  }
  for (const exchange& lock : one.locks) {
    // The broker's clock may run a little fast.
    const bool overlaps = lock.received < how.sent && how.received < lock.sent + (lock_duration_ * 9 / 10);
    if (overlaps && lock.epoch_before == how.epoch_after && how.epoch_before == how.epoch_after) {
      suspicions_.insert({lock.session, {where, how.received}});
    }
  }
  one.locks.push_back(how);
}

void share_ledger::note_giving_up(const place& where, std::size_t session, bool accepts) {
  entry& one = entries_[where];
  std::erase_if(one.locks, [&](const exchange& lock) { return lock.session == session; });
  one.may_be_accepted |= accepts;
}

void share_ledger::note_finished(const place& where, bool was_rejected, const exchange& how) {
  entry& one = entries_[where];
  if (one.finished) return;
  one.finished = how;
  one.was_rejected = was_rejected;
  ++finished_count_;
}

void share_ledger::note_session_open(std::size_t session, rt::duration sent) {
  const auto [first, end] = suspicions_.equal_range(session);
  for (auto it = first; it != end; ++it) {
    if (it->second.at < sent) fail(it->second.where, "is delivered while a member holds its lock");
  }
}

void share_ledger::note_dead_letter(const place& where, const std::optional<std::string>& value) {
  (value ? check_value(where, *value) : entries_[where]).has_dead_letter = true;
}

void share_ledger::check_partition(const topic_partition& partition, offset log_start,
                                   const std::map<std::string, offset>* newest_of_key) {
  for (auto it = entries_.lower_bound({partition, log_start}); it != entries_.end() && it->first.partition == partition;
       ++it) {
    const entry& one = it->second;
    if (!one.key || one.has_dead_letter || one.may_be_accepted) continue;
    if (newest_of_key != nullptr && newest_of_key->contains(*one.key) && newest_of_key->at(*one.key) > it->first.at)
      continue;
    fail(it->first,
         one.was_rejected ? "was rejected, but has no dead letter" : "was neither accepted nor given a dead letter");
  }
}

}  // namespace moldau::scenarios
