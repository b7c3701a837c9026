#include "server/replica/leadership.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/metadata/reassignment.hpp"

namespace moldau::replica {
namespace {

bool holds(const std::vector<broker_id>& in, broker_id id) {
  return std::ranges::find(in, id) != in.end();
}

}  // namespace

bool assignment::is_in_sync(broker_id id) const {
  return holds(in_sync, id);
}

bool assignment::is_eligible(broker_id id) const {
  return holds(eligible, id);
}

bool assignment::is_being_copied(broker_id id) const {
  return holds(adding, id) && !is_in_sync(id);
}

std::vector<broker_id> assignment::out_of_sync() const {
  std::vector<broker_id> out = replicas;
  std::erase_if(out, [&](broker_id id) { return is_in_sync(id); });
  return out;
}

void leadership::begin(const assignment& now, offset log_end, rt::time_point at) {
  state_ = now;
  began_at_ = early_end_ = log_end;
  proposed_.reset();
  followers_.clear();
  take_replicas();
  // Who is in sync gets the whole time to show up. Others mustn't hold up the high watermark.
  for (follower& one : followers_) {
    if (holds(state_.in_sync, one.id)) one.caught_up = at;
  }
}

void leadership::update(const assignment& now) {
  MOLDAU_ASSERT(now.epoch == state_.epoch);
  if (now.partition_epoch < state_.partition_epoch) return;
  // Whatever was proposed was for the older state: the controller has refused it, or this is its outcome.
  if (now.partition_epoch > state_.partition_epoch) proposed_.reset();
  // The controller removes a replica whose disk has failed. It isn't about to join until it has fetched again.
  for (follower& one : followers_) {
    if (!state_.is_in_sync(one.id) || now.is_in_sync(one.id)) continue;
    one.caught_up.reset();
    one.received.reset();
  }
  state_ = now;
  take_replicas();
}

void leadership::take_replicas() {
  std::erase_if(followers_, [&](const follower& one) { return !holds(state_.replicas, one.id); });
  for (const broker_id id : state_.replicas) {
    if (id != options_.self && find(id) == nullptr) followers_.push_back({.id = id});
  }
}

const leadership::follower* leadership::find(broker_id id) const {
  const auto at = std::ranges::find(followers_, id, &follower::id);
  return at == followers_.end() ? nullptr : &*at;
}

result<void> leadership::fetched(const follower_fetch& what, offset log_end, rt::time_point now,
                                 const broker_lookup& brokers) {
  const auto at = std::ranges::find(followers_, what.follower, &follower::id);
  if (at == followers_.end()) return fail(errc::unknown_leader_epoch);
  const auto registered = brokers(what.follower);
  if (what.broker_epoch >= 0 && registered && *registered > what.broker_epoch) {
    return fail(errc::not_leader_or_follower);
  }
  // It can't hold records of this log that this log doesn't hold.
  const bool is_ahead = what.copy_id != 0;
  if (what.position > log_end || (is_ahead && what.synced_end > what.position)) return fail(errc::offset_out_of_range);
  follower& one = *at;
  // A follower that has restarted must catch up again. Otherwise the high watermark would wait for its backlog.
  if (!counts(one.id) && what.broker_epoch != one.broker_epoch) one = {.id = one.id};
  one.end = is_ahead ? what.synced_end : what.position;
  if (is_ahead && one.last_report.copy_id == what.copy_id) one.end = std::max(one.end, one.last_report.end);
  one.copy_id = what.copy_id;
  one.update_caught_up();
  // An unconfirmed one is kept: under load, a follower that fetches ahead has never synced its newest records.
  if (!one.received || one.received->end > what.position) {
    one.received.reset();
    if (what.position >= log_end) {
      one.received = {.end = what.position, .at = now};
    } else if (one.leader_end_at_last_fetch != no_offset && what.position >= one.leader_end_at_last_fetch) {
      // Under load the end moves on with every fetch. It has all that was there at the one before.
      one.received = {.end = what.position, .at = one.last_fetch};
    }
    one.update_caught_up();
  }
  one.broker_epoch = what.broker_epoch;
  one.log_start = what.log_start;
  one.last_fetch = now;
  one.leader_end_at_last_fetch = log_end;
  return {};
}

void leadership::follower::update_caught_up() {
  if (!received || end < received->end) return;
  caught_up = std::max(caught_up.value_or(received->at), received->at);
  received.reset();
}

bool leadership::synced(const follower_sync& what, offset log_end, rt::time_point now, const broker_lookup& brokers) {
  const auto one = std::ranges::find(followers_, what.follower, &follower::id);
  if (one == followers_.end() || what.epoch != state_.epoch || what.copy_id == 0 || what.end > log_end) return false;
  if (what.copy_id != one->last_report.copy_id || what.end > one->last_report.end) one->last_report = what;
  if (what.copy_id != one->copy_id || what.end <= one->end) return false;
  const auto registered = brokers(what.follower);
  if (one->broker_epoch >= 0 && registered && *registered > one->broker_epoch) return false;
  one->end = what.end;
  if (what.end == log_end) one->received = {.end = log_end, .at = now};
  one->update_caught_up();
  return true;
}

offset leadership::log_start_of(broker_id id) const {
  const follower* one = find(id);
  return one == nullptr ? no_offset : one->log_start;
}

void leadership::fetched_idle(broker_id id, rt::time_point at) {
  const auto one = std::ranges::find(followers_, id, &follower::id);
  if (one == followers_.end() || !one->caught_up || one->end == no_offset || one->end < one->leader_end_at_last_fetch)
    return;
  one->last_fetch = std::max(one->last_fetch, at);
  one->caught_up = std::max(*one->caught_up, at);
}

bool leadership::is_caught_up(const follower& one, offset log_end, rt::time_point now) const {
  return one.end == log_end || (one.caught_up && now - *one.caught_up <= options_.lag_max);
}

bool leadership::has_follower_falling_behind(offset log_end, rt::time_point now) const {
  const rt::time_point since = now - options_.lag_max / 3;
  return std::ranges::any_of(followers_, [&](const follower& one) {
    return state_.is_in_sync(one.id) && one.end != log_end && one.caught_up && *one.caught_up < since &&
           one.last_fetch >= since;
  });
}

bool leadership::may_join(const follower& one, const broker_lookup& brokers) {
  const auto registered = brokers(one.id);
  return registered && (one.broker_epoch < 0 || *registered == one.broker_epoch);
}

bool leadership::counts(broker_id id) const {
  return holds(state_.in_sync, id) || (proposed_ && holds(*proposed_, id));
}

std::size_t leadership::in_sync_needed(std::int32_t min_in_sync) const {
  // Apache Kafka's controller counts the replicas that are being added. Nothing may be committed without a replica
  // that it keeps eligible.
  return metadata::in_sync_needed(min_in_sync, state_.replicas.size(),
                                  state_.eligible.empty() ? state_.adding.size() : 0);
}

bool leadership::is_waited_for(broker_id id, offset log_end, rt::time_point now) const {
  const follower* one = find(id);
  return counts(id) || (one != nullptr && is_caught_up(*one, log_end, now));
}

std::optional<offset> leadership::committed_end(offset own_end, offset log_end, std::int32_t min_in_sync,
                                                rt::time_point now, const broker_lookup& brokers) const {
  MOLDAU_ASSERT(own_end <= log_end);
  if (!has_enough_in_sync(min_in_sync)) return std::nullopt;
  offset out = own_end;
  for (const follower& one : followers_) {
    if (one.end >= out) continue;
    // One that is about to join is waited for as well, or it would never get there.
    if (!counts(one.id) && !(is_caught_up(one, log_end, now) && may_join(one, brokers))) continue;
    out = one.end;
  }
  if (out == no_offset) return std::nullopt;
  return out;
}

bool leadership::have_all_reached(offset at) const {
  return std::ranges::all_of(followers_, [&](const follower& one) { return one.end >= at; });
}

offset leadership::low_watermark(offset own_start, const broker_lookup& brokers) const {
  offset out = own_start;
  for (const follower& one : followers_) {
    if (one.log_start < out && brokers(one.id)) out = one.log_start;
  }
  return out;
}

isr_proposal::member leadership::member_of(broker_id id) const {
  const follower* one = find(id);
  return {.id = id, .broker_epoch = one == nullptr ? -1 : one->broker_epoch};
}

std::optional<std::vector<isr_proposal::member>> leadership::grown_by(broker_id id, offset high_watermark,
                                                                      const broker_lookup& brokers) const {
  const follower* one = find(id);
  if (proposed_ || one == nullptr || holds(state_.in_sync, id)) return std::nullopt;
  if (one->end < high_watermark || one->end < began_at_ || !may_join(*one, brokers)) return std::nullopt;
  std::vector<isr_proposal::member> out;
  for (const broker_id member : state_.in_sync) out.push_back(member_of(member));
  out.push_back(member_of(id));
  return out;
}

std::optional<std::vector<isr_proposal::member>> leadership::without_laggards(offset log_end,
                                                                              rt::time_point now) const {
  if (proposed_) return std::nullopt;
  std::vector<isr_proposal::member> out;
  for (const broker_id member : state_.in_sync) {
    const follower* one = find(member);
    if (one == nullptr || is_caught_up(*one, log_end, now)) out.push_back(member_of(member));
  }
  if (out.size() == state_.in_sync.size()) return std::nullopt;
  return out;
}

void leadership::note_early_records(offset end) {
  MOLDAU_ASSERT(!is_handing_over());
  early_end_ = std::max(early_end_, end);
}

bool leadership::has_early_records(broker_id id, offset high_watermark) const {
  const follower* one = find(id);
  return one != nullptr && std::max(one->end, high_watermark) >= early_end_;
}

std::vector<broker_id> leadership::candidates(const broker_lookup& brokers) const {
  std::vector<broker_id> out = state_.replicas;
  std::erase_if(out, [&](broker_id id) {
    return id == options_.self || !brokers(id) || !(counts(id) || state_.is_eligible(id));
  });
  std::ranges::stable_partition(out, [&](broker_id id) { return state_.is_in_sync(id); });
  return out;
}

std::vector<isr_proposal::member> leadership::in_sync_without(broker_id stuck, std::int32_t min_in_sync) const {
  const bool can_spare_one = state_.in_sync.size() > std::max<std::size_t>(in_sync_needed(min_in_sync), 2);
  std::vector<isr_proposal::member> out;
  for (const broker_id id : state_.in_sync) {
    if (id != stuck || !can_spare_one) out.push_back(member_of(id));
  }
  return out;
}

void leadership::propose(const std::vector<isr_proposal::member>& in_sync, bool names_successor) {
  // With two open proposals, the members of the first would stop counting before it is decided.
  MOLDAU_ASSERT(!proposed_);
  proposed_.emplace();
  names_successor_ = names_successor;
  for (const auto& member : in_sync) proposed_->push_back(member.id);
}

void leadership::decided(const isr_answer& answer) {
  // The metadata may have told of the outcome first, and the next proposal be open: its members count until that is
  // decided. What is open was proposed in the present partition epoch, and its outcome begins the next one.
  switch (answer.error) {
    case errc::none:
      if (answer.now.epoch != state_.epoch || answer.now.partition_epoch <= state_.partition_epoch) return;
      // The response doesn't say whether those that left are eligible; the metadata will.
      for (const broker_id id : state_.in_sync) {
        if (!state_.adding.empty() && !answer.now.is_in_sync(id)) state_.eligible.push_back(id);
      }
      state_.in_sync = answer.now.in_sync;
      state_.partition_epoch = answer.now.partition_epoch;
      // If the controller still wants a successor, the metadata will say so.
      state_.is_handing_over = false;
      proposed_.reset();
      return;
    case errc::ineligible_replica:
    case errc::operation_not_attempted:
      if (answer.now.partition_epoch != state_.partition_epoch) return;
      proposed_.reset();
      // A controller that knows no handovers has taken over.
      if (answer.error == errc::operation_not_attempted) state_.is_handing_over = false;
      return;
    default:
      // The controller knows more than this leader, who mustn't rely on the smaller set until it has heard.
      return;
  }
}

std::vector<std::pair<broker_id, std::int64_t>> leadership::lags(offset log_end) const {
  std::vector<std::pair<broker_id, std::int64_t>> out;
  out.reserve(followers_.size());
  for (const follower& one : followers_) {
    out.emplace_back(one.id, log_end.value() - (one.end == no_offset ? began_at_ : one.end).value());
  }
  return out;
}

std::optional<broker_id> leadership::best_reader(offset at, const std::function<bool(broker_id)>& may_read) const {
  const follower* best = nullptr;
  for (const follower& one : followers_) {
    if (!holds(state_.in_sync, one.id) || one.end < at || one.log_start > at || !may_read(one.id)) continue;
    if (best == nullptr || one.end > best->end) best = &one;
  }
  if (best == nullptr) return std::nullopt;
  return best->id;
}

}  // namespace moldau::replica
