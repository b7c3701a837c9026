#include "server/broker/share/record_window.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>

#include "core/base/assert.hpp"
#include "core/values/backoff.hpp"

namespace moldau::broker {
namespace {

using coord::record_state;

std::int32_t saturated(std::int64_t count) {
  return static_cast<std::int32_t>(std::min<std::int64_t>(count, INT32_MAX));
}

}  // namespace

record_window::record_window(const coord::delivery_settings& settings, const coord::share_state& stored,
                             std::int64_t now_ms)
    : settings_(settings), start_(stored.start), end_(stored.start) {
  MOLDAU_ASSERT(start_ >= offset(0));
  for (const coord::state_range& range : coord::merge_ranges(stored.ranges, start_)) {
    extend_to(range.first - 1);
    extend_to(range.last);
    run& one = runs_.rbegin()->second;
    one.delivery_count = range.delivery_count;
    if (coord::is_finished(range.state)) {
      one.state = range.state;
    } else if (range.delivery_count >= settings_.delivery_limit) {
      give_up(one, false);
    } else if (range.state == record_state::archiving) {
      // Kafka stores this state from share.version 2 on. Below the limit, only a rejection leads to it.
      give_up(one, true);
    } else {
      one.delivered_together = saturated(range.last - range.first + 1);
      one.deadline_ms = backoff_deadline_ms(range.delivery_count, now_ms);
    }
  }
  tidy();
}

void record_window::extend_to(offset last) {
  if (last < end_) return;
  runs_.emplace_hint(runs_.end(), end_, run{.last = last});
  end_ = last + 1;
}

record_window::runs::const_iterator record_window::run_at(offset at) const {
  if (at >= end_) return runs_.end();
  return at <= start_ ? runs_.begin() : std::prev(runs_.upper_bound(at));
}

record_window::runs::iterator record_window::split(offset at) {
  MOLDAU_ASSERT(at >= start_ && at <= end_);
  if (at == end_) return runs_.end();
  const auto holding = std::prev(runs_.upper_bound(at));
  if (holding->first == at) return holding;
  const auto tail = runs_.emplace_hint(std::next(holding), at, holding->second);
  holding->second.last = at - 1;
  return tail;
}

bool record_window::is_throttled(const run& one) const {
  return one.delivery_count >= std::min(std::max(2, (settings_.delivery_limit + 1) / 2), settings_.delivery_limit - 1);
}

std::int64_t record_window::backoff_deadline_ms(std::int16_t delivery_count, std::int64_t now_ms) const {
  const std::int64_t delay_ms = values::backoff_ms(settings_.backoff_ms, delivery_count - 1, settings_.backoff_max_ms);
  return delay_ms == 0 ? 0 : now_ms + delay_ms;
}

std::optional<record_window::deliverable> record_window::next_deliverable(offset from,
                                                                          const record_claim& claim) const {
  for (auto it = run_at(from); it != runs_.end(); ++it) {
    const run& one = it->second;
    if (one.state != record_state::available || one.deadline_ms != 0) continue;
    const offset first = std::max(from, it->first);
    return deliverable{first, std::min(one.last - first + 1, claim.records_left)};
  }
  // Otherwise the claim has stopped inside a batch.
  if (room() <= 0 || from > end_) return std::nullopt;
  return deliverable{end_, std::min(room(), claim.records_left)};
}

bool record_window::acquire(offset first, offset last, record_claim& claim, std::int64_t now_ms) {
  first = std::max(first, start_);
  if (first > end_ || last < first || claim.records_left <= 0) return false;
  if (last >= end_ && room() > 0)
    extend_to(claim.is_exact ? std::min(last, end_ + (std::min(room(), claim.records_left) - 1)) : last);
  split(std::min(last + 1, end_));
  bool has_acquired = false;
  bool has_throttled = false;
  for (auto it = split(first); it != runs_.end() && it->first <= last; ++it) {
    run& one = it->second;
    if (one.state != record_state::available || one.deadline_ms != 0) continue;
    std::int64_t count = one.last - it->first + 1;
    if (claim.is_exact) count = std::min(count, claim.records_left);
    if (is_throttled(one)) {
      has_throttled = true;
      // One record that crashes its consumer must not use up the deliveries of its neighbours.
      const bool is_last_delivery = one.delivery_count + 1 >= settings_.delivery_limit;
      const std::int64_t size = is_last_delivery ? 1 : std::max(1, one.delivered_together / 2);
      const bool continues = !claim.acquired.empty() && claim.acquired.back().last + 1 == it->first &&
                             claim.acquired.back().delivery_count == one.delivery_count + 1;
      const bool is_first = claim.acquired.empty() && !claim.follows_others;
      if (!continues) claim.records_left = is_first ? std::min(claim.records_left, size) : 0;
      count = std::min(count, claim.records_left);
    }
    if (count <= 0 || (claim.records_left <= 0 && has_throttled)) break;
    split(it->first + count);
    one.state = record_state::acquired;
    ++one.delivery_count;
    one.holder = claim.holder;
    one.deadline_ms = now_ms + settings_.lock_duration_ms;
    claim.records_left -= count;
    acquired_range* previous = claim.acquired.empty() ? nullptr : &claim.acquired.back();
    if (previous != nullptr && previous->last + 1 == it->first && previous->delivery_count == one.delivery_count &&
        previous->last - previous->first + 1 < claim.range_size) {
      previous->last = one.last;
    } else {
      claim.acquired.push_back({it->first, one.last, one.delivery_count});
    }
    has_acquired = true;
  }
  return has_acquired;
}

void record_window::finish(const record_claim& claim) {
  std::int64_t together = 0;
  for (const acquired_range& range : claim.acquired) together += range.last - range.first + 1;
  for (const acquired_range& range : claim.acquired) {
    if (range.last < start_) continue;
    for (auto it = split(std::max(range.first, start_)); it != runs_.end() && it->first <= range.last; ++it) {
      if (it->second.holder == claim.holder) it->second.delivered_together = saturated(together);
    }
  }
  tidy();
}

void record_window::finish_run(run& one, record_state state) {
  one = {.last = one.last, .state = state, .delivery_count = one.delivery_count, .changed_in = ++version_};
}

void record_window::give_up(run& one, bool was_rejected) {
  finish_run(one, settings_.dead_letter_topic.empty() ? record_state::archived : record_state::archiving);
  one.was_rejected = was_rejected && one.state == record_state::archiving;
}

void record_window::skip(offset first, offset last) {
  first = std::max(first, start_);
  if (first > end_ || last < first) return;
  extend_to(last);
  split(last + 1);
  for (auto it = split(first); it != runs_.end() && it->first <= last; ++it) {
    if (it->second.state == record_state::available) finish_run(it->second, record_state::archived);
  }
  tidy();
}

void record_window::trim(offset log_start) {
  if (log_start <= start_) return;
  events_.deleted += std::max<std::int64_t>(log_start - end_, 0);
  for (const auto& [first, one] : runs_) {
    if (first < log_start && one.state == record_state::available)
      events_.deleted += std::min(one.last + 1, log_start) - first;
  }
  skip(start_, log_start - 1);
}

result<void> record_window::check_held(lock_holder holder, const acknowledgement& range) const {
  if (range.type == acknowledgement_type::renew && !settings_.may_renew) {
    return fail(errc::invalid_record_state, "The group's share.renew.acknowledge.enable is false.");
  }
  const auto refuse = [](offset at) {
    return fail(errc::invalid_record_state,
                fmt::format("The member doesn't hold the record at offset {}; its lock may have expired.", at.value()));
  };
  if (range.last >= end_) return refuse(range.last);
  // The start never passes a locked record, even if retention has deleted it.
  if (range.first < start_) return refuse(range.first);
  for (auto it = run_at(range.first); it != runs_.end() && it->first <= range.last; ++it) {
    if (it->second.holder != holder) return refuse(std::max(it->first, range.first));
  }
  return {};
}

result<void> record_window::acknowledge(lock_holder holder, std::span<const acknowledgement> ranges,
                                        std::int64_t now_ms) {
  for (const acknowledgement& range : ranges) MOLDAU_TRY(check_held(holder, range));
  for (const acknowledgement& range : ranges) {
    split(range.last + 1);
    for (auto it = split(range.first); it != runs_.end() && it->first <= range.last; ++it) {
      MOLDAU_ASSERT(it->second.state == record_state::acquired);
      switch (range.type) {
        case acknowledgement_type::gap:
          finish_run(it->second, record_state::archived);
          break;
        case acknowledgement_type::accept:
          finish_run(it->second, record_state::acknowledged);
          break;
        case acknowledgement_type::release:
          release(*it, true, now_ms);
          break;
        case acknowledgement_type::reject:
          give_up(it->second, true);
          break;
        case acknowledgement_type::renew:
          it->second.deadline_ms = now_ms + settings_.lock_duration_ms;
          break;
      }
    }
  }
  tidy();
  return {};
}

void record_window::release(runs::value_type& entry, bool backs_off, std::int64_t now_ms) {
  run& one = entry.second;
  if (one.delivery_count >= settings_.delivery_limit) {
    events_.exhausted += one.last - entry.first + 1;
    return give_up(one, false);
  }
  one.state = record_state::available;
  one.holder = 0;
  one.deadline_ms = backs_off ? backoff_deadline_ms(one.delivery_count, now_ms) : 0;
  one.changed_in = ++version_;
  if (one.deadline_ms == 0) events_.has_new_deliverable = true;
}

void record_window::release_all(lock_holder holder, std::int64_t now_ms) {
  for (auto& one : runs_) {
    if (one.second.holder == holder) release(one, settings_.backs_off_after_lost_lock, now_ms);
  }
  tidy();
}

void record_window::expire(std::int64_t now_ms) {
  for (auto& entry : runs_) {
    run& one = entry.second;
    if (one.deadline_ms == 0 || one.deadline_ms > now_ms) continue;
    if (one.state == record_state::acquired) {
      events_.expired_locks += one.last - entry.first + 1;
      release(entry, settings_.backs_off_after_lost_lock, now_ms);
    } else {
      one.deadline_ms = 0;
      events_.has_new_deliverable = true;
    }
  }
  tidy();
}

std::optional<std::int64_t> record_window::next_deadline_ms() const {
  std::optional<std::int64_t> out;
  for (const auto& [first, one] : runs_) {
    if (one.deadline_ms != 0) out = std::min(out.value_or(INT64_MAX), one.deadline_ms);
  }
  return out;
}

bool record_window::has_locks() const {
  return std::ranges::any_of(runs_, [](const auto& one) { return one.second.holder != 0; });
}

bool record_window::has_locks_of(lock_holder holder) const {
  return std::ranges::any_of(runs_, [&](const auto& one) { return one.second.holder == holder; });
}

std::vector<record_window::unfinished_range> record_window::unfinished(offset log_start) const {
  std::vector<unfinished_range> out;
  for (const auto& [begin, one] : runs_) {
    const offset first = one.state == record_state::available ? std::max(begin, log_start) : begin;
    if (coord::is_finished(one.state) || first > one.last) continue;
    out.push_back({first, one.last, one.state, one.delivery_count, one.holder, one.deadline_ms});
  }
  return out;
}

std::optional<record_window::dead_range> record_window::first_dead(offset from, offset to) const {
  for (auto it = run_at(from); it != runs_.end() && it->first <= to; ++it) {
    const run& one = it->second;
    if (one.state == record_state::archiving)
      return dead_range{it->first, one.last, one.delivery_count, one.was_rejected};
  }
  return std::nullopt;
}

void record_window::archive_dead(offset first, offset last) {
  split(last + 1);
  for (auto it = split(first); it != runs_.end() && it->first <= last; ++it) {
    MOLDAU_ASSERT(it->second.state == record_state::archiving);
    finish_run(it->second, record_state::archived);
  }
  tidy();
}

void record_window::tidy() {
  const bool was_full = room() <= 0;
  while (!runs_.empty() && coord::is_finished(runs_.begin()->second.state)) {
    start_ = runs_.begin()->second.last + 1;
    runs_.erase(runs_.begin());
  }
  if (was_full && room() > 0) events_.has_new_deliverable = true;
  const auto state_of = [](const run& one) {
    return std::tie(one.state, one.delivery_count, one.was_rejected, one.delivered_together, one.holder,
                    one.deadline_ms);
  };
  for (auto it = runs_.begin(); it != runs_.end();) {
    const auto next = std::next(it);
    if (next == runs_.end() || state_of(it->second) != state_of(next->second)) {
      it = next;
      continue;
    }
    it->second.last = next->second.last;
    it->second.changed_in = std::max(it->second.changed_in, next->second.changed_in);
    runs_.erase(next);
  }
}

coord::share_state record_window::changes_since(std::optional<std::uint64_t> version) const {
  coord::share_state out{.start = start_};
  std::int64_t complete = 0;
  for (const auto& [first, one] : runs_) {
    const bool is_finished = coord::is_finished(one.state);
    if (is_finished) complete += one.last - first + 1;
    if (version && one.changed_in <= *version) continue;
    // Locks aren't stored. A record that waits for its dead letter is found again by its count, or delivered again.
    const auto count = static_cast<std::int16_t>(one.delivery_count - (one.state == record_state::acquired ? 1 : 0));
    out.ranges.push_back({first, one.last, is_finished ? one.state : record_state::available, count});
  }
  out.complete_count = saturated(complete);
  out.ranges = coord::merge_ranges(std::move(out.ranges), start_);
  return out;
}

}  // namespace moldau::broker
