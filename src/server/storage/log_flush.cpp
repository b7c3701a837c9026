#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log.hpp"
#include "server/storage/save_job.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

namespace {

/// Reading the headers of this many bytes adds little to a log's recovery.
constexpr std::uint64_t postponed_save_bytes_max = 128U << 10U;

}  // namespace

void log::roll() {
  if (segments_.active().size == 0 || !usable()) return;
  start_segment(log_end_);
  writer_.request_round();
}

rt::task<void> log::finish_rolled() {
  while (!segments_.rolled().empty()) {
    if (!co_await writer_.await_synced(segments_.rolled().front()->pending_snapshot_at)) break;
    const auto held = co_await changing_.lock();
    if (closed_ || !co_await finish_oldest_rolled()) break;
    if (segments_.rolled().empty() && !co_await save_summary()) break;
  }
  finishing_ = false;
}

rt::task<result<void>> log::finish_oldest_rolled() {
  if (segments_.rolled().empty()) co_return result<void>{};
  const std::shared_ptr<segment> old = segments_.rolled().front();
  const offset end = old->pending_snapshot_at;
  // Once it is finished, compaction may replace its file: no journal entry may count for it then.
  co_await writer_.await_marker_removal(old->base);
  if (sync_.failed()) co_return fail(errc::kafka_storage_error, sync_.failure().message);
  MOLDAU_CO_TRY(co_await writer_.sync_segments(end));
  // Journal rule 5: indexes and snapshots describe only bytes that the segment has synced.
  MOLDAU_ASSERT(old->synced == old->size);
  save_job job{.of = old,
               .end = end,
               .size_bytes = old->size,
               .indexes = take_index_write(*old),
               .snapshot = old->pending_snapshot};
  job.indexes.completes = true;
  const auto done = co_await world_.offload([&] { return job.run(world_.files()); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  newest_snapshot_ = {.at = end, .value = bytes::crc32c(old->pending_snapshot)};
  is_summary_outdated_ = true;
  // Journal rule 4: the marker goes before its segment may be compacted or deleted.
  MOLDAU_ASSERT(!writer_.marker().is_in_use_for(old->base) && old == segments_.rolled().front());
  segments_.finish_oldest_rolled();
  saved_ = std::max(saved_, end);
  flushed_ = std::max(flushed_, end);
  co_return co_await save_inventory();
}

bool log::has_much_unsaved() const {
  // The more there is, the less often: a segment of a gigabyte is saved some hundred times.
  const std::uint64_t least = storage_.checkpoint_bytes / 64;
  return segments_.active().size - segments_.active().indexes->persisted_bytes >=
         std::max(least, segments_.active().size / 16);
}

rt::task<result<void>> log::write_out() {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  co_return co_await save_locked(index_sync::only_needed);
}

rt::task<result<void>> log::flush() {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  co_return co_await save_locked(index_sync::always);
}

rt::task<result<void>> log::flush_lazily(std::int64_t idle_ms) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  const segment& active = segments_.active();
  const std::int64_t age_ms = world_.wall_ms() - active.modified_ms;
  const bool may_postpone = segments_.rolled().empty() && flushed_ == saved_ && age_ms >= 0 && age_ms < idle_ms &&
                            active.size - active.indexes->persisted_bytes < postponed_save_bytes_max;
  if (!may_postpone) co_return co_await save_locked(index_sync::always);
  MOLDAU_CO_TRY(co_await writer_.sync_segments(log_end_));
  // A new log's first summary would describe nothing.
  if (saved_ == offset(0) && log_start_ == offset(0)) co_return result<void>{};
  co_return co_await save_summary();
}

rt::task<result<void>> log::save_locked(index_sync sync, bool closing) {
  MOLDAU_CO_TRY(usable());
  const offset wanted = log_end_;
  // Not what begins later: a log that rolls faster than this goes would keep retention and checkpoints out for good.
  while (!segments_.rolled().empty() && (closing || segments_.rolled().front()->base < wanted)) {
    MOLDAU_CO_TRY(co_await finish_oldest_rolled());
  }
  const offset known = sync == index_sync::only_needed ? saved_ : flushed_;
  if (!closing && known >= wanted) co_return co_await save_summary();

  save_job job = plan_save(sync, closing);
  MOLDAU_CO_TRY(co_await writer_.sync_segments(job.end));
  // Journal rule 5, as at a roll.
  MOLDAU_ASSERT(job.of->synced >= job.size_bytes);
  const auto done = co_await world_.offload([&]() -> result<void> {
    MOLDAU_TRY(job.run(world_.files()));
    return remove_files(world_.files(), job.obsolete_files);
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  finish_save(job, sync != index_sync::only_needed);
  co_return co_await save_summary();
}

save_job log::plan_save(index_sync sync, bool closing) {
  segment& active = segments_.active();
  const bool has_news = (sync == index_sync::only_needed ? saved_ : flushed_) < log_end_;
  // As at a roll: with the next append, this may have been the whole segment.
  active.indexes->times.maybe_append(active.largest_time.value_or(time_position{}));
  save_job out{.of = segments_.share_active(),
               .end = log_end_,
               .size_bytes = active.size,
               .indexes = take_index_write(active),
               .snapshot = {}};
  out.indexes.completes = closing;
  // Thousands of logs that nobody has written to are closed in no time.
  out.indexes.sync = has_news || sync == index_sync::never ? sync : index_sync::if_changed;
  if (has_news) {
    producers_.set_map_end(log_end_);
    out.snapshot = producers_.encode_snapshot();
  }
  // Until the next checkpoint is written, a start after a kill goes on from the newest there is; after a power cut,
  // that may be the last that was synced.
  for (const offset at : snapshots_) {
    if (!has_news || at == snapshots_.back() || at == flushed_snapshot_) {
      out.kept_snapshots.push_back(at);
    } else if (!segments_.contains(at)) {
      out.obsolete_files.push_back(rt::join_path(directory_, segment_file_name(at, names::snapshot)));
    }
  }
  return out;
}

void log::finish_save(const save_job& done, bool is_synced) {
  snapshots_ = done.kept_snapshots;
  saved_ = std::max(saved_, done.end);
  if (is_synced) flushed_ = std::max(flushed_, done.end);
  if (done.snapshot.empty()) return;
  if (snapshots_.empty() || snapshots_.back() != done.end) snapshots_.push_back(done.end);
  if (is_synced) flushed_snapshot_ = done.end;
  newest_snapshot_ = {.at = done.end, .value = bytes::crc32c(done.snapshot)};
  is_summary_outdated_ = true;
}

log_summary log::summarize() const {
  log_summary out{.topic_id = topic_id_, .log_start = intended_start(), .snapshot = newest_snapshot_, .segments = {}};
  for (auto at = segments_.begin();; ++at) {
    const segment& one = *at->second;
    const bool is_finished = one.indexes == nullptr;
    offset end = is_finished ? std::next(at)->first : std::max(saved_, one.base);
    for (const segment_gap& gap : gaps_) {
      if (is_finished && gap.to == end) end = gap.bases.front();
    }
    out.segments.push_back(
        {.base = one.base,
         .end = end,
         .log_bytes = is_finished ? one.size : 0,
         .offset_index_bytes = one.offset_index_bytes,
         .time_index_bytes = one.time_index_bytes,
         .aborted_count = one.aborted_persisted,
         .aborted_checksum = checksum_of(std::span(one.aborted).first(one.aborted_persisted)),
         .max_timestamp_ms = one.largest_time ? one.largest_time->timestamp_ms : one.summarized_max_timestamp_ms});
    if (!is_finished) return out;
  }
}

rt::task<result<void>> log::save_summary() {
  if (!checks_segments_ || log_end_ == offset(0) || !std::exchange(is_summary_outdated_, false)) {
    co_return result<void>{};
  }
  const log_summary summary = summarize();
  const auto done = co_await world_.offload([&] { return write_summary(world_.files(), directory_, summary); });
  if (done) co_return result<void>{};
  is_summary_outdated_ = true;
  // An outdated summary only slows the next start.
  if (done.error().code == errc::would_block) co_return result<void>{};
  if (done.error().code != errc::disk_full) co_return std::unexpected<error>(fail_directory(done.error()));
  world_.log().warn("the disk is full: the next start reads the segments of {} to check their indexes", directory_);
  co_return result<void>{};
}

rt::task<result<void>> log::close() {
  result<void> done = usable();
  if (done) {
    const auto held = co_await changing_.lock();
    done = co_await save_locked(index_sync::always, true);
  }
  co_await abandon();
  if (done && sync_.failed()) done = fail(errc::kafka_storage_error, sync_.failure().message);
  co_return done;
}

rt::task<void> log::abandon() {
  if (std::exchange(closed_, true)) co_return;
  deletions_.stop();
  // Those in line before this one come to their end first; nobody joins the lines any more.
  end_compacting();
  {
    const auto alone = co_await compacting_.lock();
    const auto held = co_await changing_.lock();
  }
  // The lane may be reused once this log has left the group. A failure has been told by the directory's own callback.
  [[maybe_unused]] const auto left = co_await writer_.leave_journal();
  co_await writer_.idle();
  writer_.close({.code = errc::kafka_storage_error, .message = fmt::format("{} is closed", directory_)});
  co_await background_.drained();
  writer_.leave_group();
}

}  // namespace moldau::storage
