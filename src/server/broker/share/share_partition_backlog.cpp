// The count of a share partition's unfinished records, for its lag and for the list of locked and delayed jobs.
#include <algorithm>

#include "server/broker/lag/backlog.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/wiring/group_service.hpp"

namespace moldau::broker {
namespace {

std::optional<wire::held_jobs::reason> why_held(const record_window::unfinished_range& range) {
  using reason = wire::held_jobs::reason;
  if (range.state == coord::record_state::acquired) return reason::locked;
  if (range.state == coord::record_state::archiving) return reason::awaiting_dead_letter;
  return range.deadline_ms != 0 ? std::optional(reason::delayed) : std::nullopt;
}

}  // namespace

rt::task<std::optional<wire::share_backlog>> share_partition::measure_backlog(bool lists_held,
                                                                              rt::time_point deadline) {
  refresh_settings();
  used_at_ms_ = now_ms();
  if (window_ ? shard_.world().now() > lease_end_ : used_at_ms_ >= load_again_at_ms_) start_load();
  const bool is_outdated = !window_ || shard_.world().now() > lease_end_;
  if (is_outdated) co_await await_load();
  if (!window_ || (is_outdated && is_loading_) || partition() == nullptr || !partition()->knows_end()) {
    co_return std::nullopt;
  }
  const replica::partition::use source(*partition());
  wire::share_backlog out;
  const auto ranges = window_->unfinished(source->log_start());
  for (const record_window::unfinished_range& one : ranges) {
    out.unfinished += one.last - one.first + 1;
    const auto why = why_held(one);
    if (!lists_held || !why) continue;
    const auto holder = holders_.find(one.holder);
    out.held.push_back({.first = one.first,
                        .last = one.last,
                        .why = *why,
                        .delivery_count = one.delivery_count,
                        .time_left_ms = std::max<std::int64_t>(one.deadline_ms - now_ms(), 0),
                        .member = holder == holders_.end() ? std::string() : holder->second});
  }
  const offset undelivered = window_->end();
  out.unfinished +=
      co_await count_records(shard_.world(), *source, undelivered, !settings_.is_read_committed, deadline);
  if (out.unfinished > 0) {
    const offset oldest = ranges.empty() ? undelivered : ranges.front().first;
    out.oldest_ms = (co_await shard_.groups().backlogs().find(shard_, *source, oldest, deadline)).oldest_ms;
  }
  co_return out;
}

}  // namespace moldau::broker
