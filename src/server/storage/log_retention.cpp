// Deletion of a log's oldest segments: by retention, and below a start that a client has moved.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/locate.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/segments/segment_times.hpp"

namespace moldau::storage {

rt::task<result<void>> log::delete_records(offset start) {
  MOLDAU_CO_TRY(usable());
  if (start > high_watermark_) {
    co_return fail(errc::offset_out_of_range,
                   fmt::format("can't delete records below {}: the high watermark of {} is {}", start.value(),
                               directory_, high_watermark_.value()));
  }
  if (start <= log_start_) co_return result<void>{};
  move_start(start);
  const auto held = co_await changing_.lock();
  co_return co_await delete_below_start();
}

void log::move_start(offset start) {
  if (start <= log_start_) return;
  MOLDAU_ASSERT(start <= log_end_);
  log_start_ = start;
  is_summary_outdated_ = true;
  missing_from_.reset();
  std::erase_if(gaps_, [&](const segment_gap& gap) { return gap.to <= start; });
  high_watermark_ = std::max(high_watermark_, log_start_);
  producers_.on_log_start(start);
  if (epochs_.truncate_from_start(start)) {
    writer_.note_changed_epochs();
    writer_.request_round();
  }
  if (listener_ != nullptr) listener_->on_start_moved();
}

rt::task<result<void>> log::delete_below_start() {
  co_return co_await remove_segments(segments_.find_below(log_start_), "they lie below the log start");
}

rt::task<result<void>> log::expire_producers() {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  producers_.expire(world_.wall_ms(), storage_.producer_id_expiration_ms);
  co_return result<void>{};
}

rt::task<result<std::size_t>> log::apply_retention() {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  const std::int64_t now_ms = world_.wall_ms();
  // Every segment was open once, to be written, and some have been read since. Kept open for as long as they are kept,
  // they would leave no descriptors to clients and to new topics after some weeks.
  segments_.close_finished_files();
  std::size_t before = segments_.size();
  MOLDAU_CO_TRY(co_await delete_below_start());
  if (options_.cleanup_delete || options_.is_tiered) {
    MOLDAU_CO_TRY(co_await load_times());
    if (segments_.must_roll_for_upload(now_ms)) {
      before += segments_.active().size > 0 ? 1 : 0;
      roll();
    }
    const offset end_max = options_.is_tiered ? std::min(high_watermark_, uploaded_end_) : high_watermark_;
    segment_set::expired expired = segments_.find_expired(now_ms, log_end_, end_max);
    segment_list& gone = expired.segments;
    if (!gone.empty()) {
      if (gone.size() == segments_.size()) {
        roll();
        ++before;
        MOLDAU_CO_TRY(co_await save_locked(index_sync::always));
      }
      // Leaves at least the active segment, which holds the log end.
      std::erase(gone, segments_.share_active());
      if (const auto first_kept = segments_.upper_bound(gone.back()->base); first_kept != segments_.end()) {
        move_start(first_kept->first);
      }
      MOLDAU_CO_TRY(co_await remove_segments(std::move(gone), std::move(expired.reason)));
    }
  }
  co_return before > segments_.size() ? before - segments_.size() : 0;
}

rt::task<result<void>> log::lock_and_load_times() {
  // A truncation removes files before it drops their segments, which would look like a failed disk.
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  co_return co_await load_times();
}

rt::task<result<void>> log::load_times() {
  const segment_list unknown = segments_.find_without_times();
  std::vector<segment_times> found(unknown.size());
  if (unknown.empty()) co_return result<void>{};
  std::vector<std::pair<offset, error>> unreadable;
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (std::size_t i = 0; i < unknown.size(); ++i) {
      segment& one = *unknown[i];
      auto times = read_segment_times(world_.files(), one, world_.log());
      if (!times && times.error().code == errc::io_error) {
        unreadable.emplace_back(one.base, times.error());
        // Retention has to go on, and a search by time must not pass over the segment.
        const std::int64_t newest_ms =
            one.summarized_max_timestamp_ms >= 0 ? one.summarized_max_timestamp_ms : one.modified_ms;
        times = segment_times{.largest = {.timestamp_ms = newest_ms, .offset = one.base}, .first_ms = std::nullopt};
      }
      MOLDAU_TRY_ASSIGN(found[i], std::move(times));
      one.close_files();
    }
    return {};
  });
  for (const auto& [base, why] : unreadable) report_unreadable(base, why);
  if (sync_.failed()) co_return fail(errc::kafka_storage_error, sync_.failure().message);
  if (!done) {
    const bool all_there = std::ranges::all_of(unknown, [&](const auto& one) { return holds(segments_, one); });
    // A segment that was deleted or compacted meanwhile is no error of the disk.
    if (!all_there) co_return co_await load_times();
    // Nor is one that couldn't be opened for want of descriptors.
    if (done.error().code == errc::would_block) co_return std::unexpected<error>(read_failure(world_, done.error()));
    co_return std::unexpected<error>(fail_directory(done.error()));
  }
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    if (!unknown[i]->largest_time) unknown[i]->largest_time = found[i].largest;
    if (!unknown[i]->first_timestamp_ms) unknown[i]->first_timestamp_ms = found[i].first_ms;
  }
  co_return result<void>{};
}

rt::task<result<void>> log::remove_segments(segment_list gone, std::string why) {
  if (gone.empty()) co_return result<void>{};
  // Afterwards, only the snapshot at their end has the producers' state.
  while (!segments_.rolled().empty() && segments_.rolled().front()->base <= gone.back()->base) {
    MOLDAU_CO_TRY(co_await finish_oldest_rolled());
  }
  // Otherwise a start after a crash would take these segments for lost ones.
  co_await writer_.save_epochs();
  MOLDAU_CO_TRY(usable());
  // The name of the first segment that stays is all that says where the log begins and, if it is empty, where it ends:
  // its file has to be there before the others go.
  if (segments_.active().size > 0) {
    MOLDAU_CO_TRY(co_await writer_.await_written(log_end_));
  } else {
    co_await writer_.idle();
    MOLDAU_CO_TRY(usable());
  }
  for (const auto& one : gone) {
    MOLDAU_ASSERT(one->base < log_start_);
    segments_.remove(one);
    writer_.forget(one);
  }
  world_.log().info("{} segments of {} up to offset {} are deleted: {}", gone.size(), directory_,
                    gone.back()->base.value(), why);
  std::vector<std::string> renamed;
  // Oldest first, each durably before the next, so that a power cut leaves no gap.
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (const auto& one : gone) {
      MOLDAU_TRY(take_segment_away(world_.files(), directory_, one->base, [&](const std::string& path) {
        renamed.push_back(path + std::string(names::deleted));
        return world_.files().rename(path, renamed.back());
      }));
    }
    return {};
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  deletions_.add(std::move(renamed), options_.file_delete_delay_ms);
  co_return result<void>{};
}

}  // namespace moldau::storage
