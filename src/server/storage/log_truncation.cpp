// Truncation of an open log: its files are cut, and then it is loaded again.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/segments/truncation.hpp"

namespace moldau::storage {

rt::task<result<void>> log::reload(offset log_start) {
  const log_open_options again{.directory = directory_,
                               .partition = partition_,
                               .topic_id = topic_id_,
                               .options = options_,
                               .clean_shutdown = true,
                               .log_start = log_start,
                               .checks_segments = checks_segments_,
                               .is_reload = true};
  const std::int64_t now_ms = world_.wall_ms();
  auto loaded =
      co_await world_.offload([&] { return load_log(world_.files(), again, storage_, now_ms, world_.log()); });
  if (!loaded) co_return std::unexpected<error>(fail_directory(loaded.error()));
  const bool has_lost_more = loaded->truncated_bytes > 0;
  adopt(*std::move(loaded));
  recovery_point_max_.reset();
  truncated_to_ = std::min(truncated_to_.value_or(log_end_), log_end_);
  if (damaged_near_ >= log_end_) damaged_near_.reset();
  if (has_lost_more) report_damage(log_end_, "records before the point of a truncation can't be read");
  // The saved recovery point may lie above the new end, where recovery wouldn't check the next appends.
  if (context_checkpoint_) MOLDAU_CO_TRY(co_await context_checkpoint_());
  co_return result<void>{};
}

rt::task<result<void>> log::truncate_to(offset end) {
  if (end >= log_end_) {
    MOLDAU_CO_TRY(usable());
    // No record goes, but an epoch without records may begin here. A follower that kept it would name it in its next
    // fetch, and be told to truncate for ever (KAFKA-10706).
    if (epochs_.truncate_from_end(end)) {
      writer_.note_changed_epochs();
      writer_.request_round();
    }
    co_return result<void>{};
  }
  if (end < segments_.begin()->first) co_return co_await truncate_fully_and_start_at(end);
  co_return co_await cut_files(end, segment_set::cut_at::batch);
}

rt::task<result<void>> log::cut_files(offset end, segment_set::cut_at where) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(co_await save_locked(index_sync::always));
  MOLDAU_CO_TRY(co_await writer_.leave_journal());
  MOLDAU_CO_TRY(usable());
  const segment_set::cut cut = segments_.plan_cut(end, where, log_end_);
  const segment& last = *cut.last;
  if (cut.end > last.base) {
    const auto sound = co_await world_.offload([&] { return check_cut(world_.files(), cut); });
    report_read(sound, last.base);
    if (!sound && sound.error().code != errc::corrupt_message &&
        (sound.error().code != errc::io_error || sync_.failed())) {
      co_return std::unexpected<error>(fail_directory(sound.error()));
    }
    if (!sound) {
      // Nothing is cut yet: the replica may still count as in sync, and must keep its committed records until then.
      report_damage(last.base, sound.error().message);
      co_return fail(errc::corrupt_message,
                     fmt::format("{} is damaged: {}", last.path(names::log), sound.error().message));
    }
  }
  const bool lowers_start = cut.end < log_start_;
  // After a crash, a log that ends below its saved recovery point counts as incomplete and can't lead. So the point is
  // lowered first, to the segment's base, because the cut may fall inside a batch. A cut that discards damaged records,
  // or lowers the log's start, does leave the log incomplete if it is interrupted.
  if (where == segment_set::cut_at::batch && !lowers_start && context_checkpoint_) {
    recovery_point_max_ = last.base;
    MOLDAU_CO_TRY(co_await context_checkpoint_());
    MOLDAU_CO_TRY(usable());
  }
  // Journal rules 1 and 4: the marker goes before a truncation.
  MOLDAU_ASSERT(!writer_.marker().exists());
  const bool is_repair = where == segment_set::cut_at::segment;
  const bool has_restored_beyond = restored_end_ > cut.end;
  // The leader has rejected restored batches. They and their successors are of another history.
  if (!is_repair && has_restored_beyond) co_await remove_set_aside(offset(std::numeric_limits<std::int64_t>::max()));
  const auto set_aside_to = is_repair ? std::optional(log_end_) : std::nullopt;
  const auto done = co_await world_.offload([&] { return apply_cut(world_.files(), cut, lowers_start, set_aside_to); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  co_return co_await reload(std::min(log_start_, cut.end));
}

rt::task<result<void>> log::truncate_fully_and_start_at(offset start, std::vector<std::byte> producers) {
  return remove_all(start, std::move(producers), false);
}

rt::task<result<void>> log::remove_all(offset start, std::vector<std::byte> producers, bool sets_aside) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(co_await writer_.leave_journal());
  MOLDAU_CO_TRY(usable());
  // Journal rules 1 and 4: the marker goes before a truncation.
  MOLDAU_ASSERT(!writer_.marker().exists());
  segments_.discard_rolled();
  const segment_list all = segments_.list();
  const auto set_aside_to = sets_aside ? std::optional(log_end_) : std::nullopt;
  const auto done = co_await world_.offload(
      [&] { return remove_all_segments(world_.files(), directory_, all, start, producers, set_aside_to); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  // The reload raises it. Until then readers see the old records, which may never have been committed.
  high_watermark_ = std::min(high_watermark_, start);
  damaged_near_.reset();
  missing_from_.reset();
  co_return co_await reload(start);
}

}  // namespace moldau::storage
