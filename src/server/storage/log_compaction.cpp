#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/compaction.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

rt::task<result<log::compaction_need>> log::compaction_needed(offset cleaned_to) {
  MOLDAU_CO_TRY(usable());
  const auto alone = co_await compacting_.lock();
  MOLDAU_CO_TRY(usable());
  MOLDAU_CO_TRY(co_await lock_and_load_times());
  const std::int64_t now_ms = world_.wall_ms();
  cleaned_to = std::min(cleaned_to, truncated_to_.value_or(cleaned_to));
  compaction_need need{.first_dirty = std::max(cleaned_to, log_start_), .first_uncleanable = last_stable_offset()};
  // A checkpoint from before the log was truncated or made anew says nothing.
  if (need.first_dirty > segments_.active().base) need.first_dirty = log_start_;
  std::int64_t oldest_dirty_ms = std::numeric_limits<std::int64_t>::max();
  for (const auto& [base, one] : segments_) {
    const auto next = segments_.upper_bound(base);
    const bool clean = next != segments_.end() && next->first <= need.first_dirty;
    const bool too_young = !clean && options_.min_compaction_lag_ms > 0 && one->largest_time &&
                           one->largest_time->timestamp_ms > now_ms - options_.min_compaction_lag_ms;
    // A segment whose indexes aren't in their files yet is waited for, as the active one is.
    if (one->indexes != nullptr || too_young) {
      need.first_uncleanable = std::min(need.first_uncleanable, base);
    }
    if (base >= need.first_uncleanable) break;
    (clean ? need.clean_bytes : need.dirty_bytes) += one->size;
    if (!clean && one->first_timestamp_ms.value_or(-1) > 0) {
      oldest_dirty_ms = std::min(oldest_dirty_ms, *one->first_timestamp_ms);
    }
  }
  // Only whole segments are cleaned.
  const auto end = segments_.upper_bound(need.first_uncleanable);
  if (end != segments_.begin()) need.first_uncleanable = std::prev(end)->first;
  need.first_uncleanable = std::max(need.first_uncleanable, need.first_dirty);
  const bool overdue = oldest_dirty_ms < now_ms - std::max<std::int64_t>(options_.max_compaction_lag_ms, 0);
  // Above the ratio, as Kafka has it: with 1.0 a log isn't compacted for its ratio at all.
  need.due =
      need.first_uncleanable > need.first_dirty && (overdue || need.dirty_ratio() > options_.min_cleanable_dirty_ratio);
  co_return need;
}

rt::task<result<offset>> log::compact(compaction_need need) {
  MOLDAU_CO_TRY(usable());
  const auto alone = co_await compacting_.lock();
  MOLDAU_CO_TRY(usable());
  compaction_plan plan{.segments = {},
                       .first_dirty = need.first_dirty,
                       .end = need.first_uncleanable,
                       .options = options_,
                       .now_ms = world_.wall_ms(),
                       .last_of_producer = producers_.last_offsets(),
                       .aborted = {},
                       .may_purge = may_purge(),
                       .ended = &compacting_ended_,
                       .write_reserve = storage_.write_reserve};
  MOLDAU_CO_TRY(plan.go_on());
  for (const auto& [base, one] : segments_) {
    plan.aborted.insert(plan.aborted.end(), one->aborted.begin(), one->aborted.end());
    if (base >= plan.end) continue;
    if (one->indexes != nullptr) co_return need.first_dirty;
    plan.segments.push_back(one);
  }
  offset_map map(storage_.cleaner_dedupe_buffer_bytes, storage_.cleaner_load_factor, world_.random());
  cleaner_throttle throttle(world_, scheduler_, storage_.cleaner_bytes_per_s_max, compacting_ended_);
  MOLDAU_CO_TRY_ASSIGN(const offset mapped_end, co_await throttle.run(fill_offset_map(world_.files(), plan, map)));
  if (plan.may_purge) MOLDAU_CO_TRY(co_await throttle.run(map_expired_tombstones(world_.files(), plan, map)));
  compaction_state state(plan);
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  auto groups = co_await world_.offload([&] { return take_groups(world_.files(), plan, mapped_end); });
  for (segment_group& group : groups) {
    plan.may_purge = plan.may_purge && may_purge();
    auto cleaned = co_await throttle.run(clean_group(world_.files(), plan, group, map, mapped_end, state));
    const auto held = co_await changing_.lock();
    const bool still_there = std::ranges::all_of(group, [&](const auto& one) { return holds(segments_, one); });
    if (usable() && still_there && cleaned && group.size() > 1) {
      MOLDAU_CO_TRY(co_await save_inventory(std::span(group).subspan(1)));
    }
    // A replica may have begun to copy the old segments. Nothing suspends between this check and the replacement.
    const bool has_purged_too_early = state.has_purged && !may_purge();
    if (!usable() || !still_there || !cleaned || has_purged_too_early) {
      // Also if truncated or deleted meanwhile, or without room to write: the new files go, and the log is as it was.
      co_await world_.offload([&] {
        for (std::string path : segment_paths(directory_, group.front()->base)) {
          [[maybe_unused]] const auto gone = world_.files().remove(path.append(names::cleaned));
        }
      });
      if (!cleaned) co_return std::unexpected<error>(std::move(cleaned).error());
      MOLDAU_CO_TRY(usable());
      co_return need.first_dirty;
    }
    // From here on readers use the new segment, whose files are open whatever they are called.
    for (const auto& one : group) before += one->size;
    after += (*cleaned)->size;
    is_summary_outdated_ = true;
    segments_.replace(group, *cleaned);
    // The cache still has what was dropped: aborted records among it, whose index entries may be gone.
    tail_.drop_below(segments_.upper_bound((*cleaned)->base)->first);
    auto doomed = co_await world_.offload([&] { return replace_group(world_.files(), plan, *cleaned, group); });
    segments_.note_rewritten(group.front()->base);
    if (!doomed) co_return std::unexpected<error>(fail_directory(doomed.error()));
    deletions_.add(*std::move(doomed), options_.file_delete_delay_ms);
  }
  truncated_to_.reset();
  if (state.has_held_purge && listener_ != nullptr) listener_->on_purge_held();
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(co_await save_summary());
  world_.log().info("{} was compacted from offset {} to {}: {} bytes became {}", directory_, need.first_dirty.value(),
                    mapped_end.value(), before, after);
  co_return mapped_end;
}

}  // namespace moldau::storage
