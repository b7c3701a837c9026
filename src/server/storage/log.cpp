#include "server/storage/log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

rt::task<result<std::unique_ptr<log>>> log::open(log_context context, log_open_options options) {
  rt::world& world = *context.world;
  const std::int64_t now_ms = world.wall_ms();
  MOLDAU_CO_TRY_ASSIGN(loaded_log loaded, co_await world.offload([&] {
    return load_log(world.files(), options, *context.storage, now_ms, world.log());
  }));
  co_return std::make_unique<log>(context, std::move(loaded));
}

log::log(log_context context, loaded_log&& loaded)
    : world_(*context.world),
      sync_(*context.sync),
      storage_(*context.storage),
      scheduler_(context.scheduler),
      unreadable_(context.unreadable),
      context_checkpoint_(std::move(context.checkpoint)),
      segments_(world_, directory_, options_),
      tail_(*context.tail),
      writer_({.world = world_,
               .group = sync_,
               .storage = storage_,
               .directory = directory_,
               .options = options_,
               .segments = segments_,
               .epochs = epochs_,
               .tail = tail_}),
      changing_(*context.world),
      compacting_(*context.world),
      deletions_(world_, background_) {
  directory_ = loaded.directory;
  partition_ = loaded.partition;
  topic_id_ = loaded.topic_id;
  integrity_ = loaded.integrity;
  has_lost_records_ = loaded.has_lost_records;
  missing_from_ = loaded.missing_from;
  checks_segments_ = loaded.checks_segments;
  is_replicated_ = loaded.replicated;
  set_options(loaded.options);
  adopt(std::move(loaded));
  high_watermark_ = log_start_;
  writer_.join_group();
}

log::~log() = default;

void log::adopt(loaded_log&& loaded) {
  for (const auto& one : loaded.segments) one->reloaded = one->size;
  segments_.reset(std::move(loaded.segments));
  writer_.reset(loaded.log_end);
  MOLDAU_ASSERT(first_segment_base() <= loaded.log_start && loaded.log_start <= loaded.log_end);
  MOLDAU_ASSERT(loaded.epochs.entries().empty() || loaded.epochs.entries().back().start_offset <= loaded.log_end);
  gaps_ = std::move(loaded.gaps);
  set_aside_ = std::move(loaded.set_aside);
  restored_end_ = no_offset;
  unrestorable_at_.reset();
  log_start_ = loaded.log_start;
  log_end_ = loaded.log_end;
  saved_ = flushed_ = loaded.saved;
  epochs_ = std::move(loaded.epochs);
  producers_ = std::move(loaded.producers);
  snapshots_.clear();
  if (loaded.snapshot) snapshots_.push_back(*loaded.snapshot);
  flushed_snapshot_ = loaded.snapshot;
  newest_snapshot_ = loaded.loaded_snapshot;
  is_summary_outdated_ = true;
  tail_.clear();
  high_watermark_ = std::clamp(high_watermark_, log_start_, log_end_);
}

void log::set_options(const log_options& options) {
  assert_own_core();
  options_ = options;
  segments_.choose_roll_jitter();
}

void log::assert_own_core() const {
  MOLDAU_ASSERT(core_.is_current());
}

result<void> log::usable() const {
  assert_own_core();
  if (closed_) return fail(errc::kafka_storage_error, fmt::format("{} is closed", directory_));
  if (sync_.failed()) return fail(errc::kafka_storage_error, sync_.failure().message);
  return {};
}

offset log::recovery_point() const {
  // Recovery completes the indexes of the segment that the point lies in, and believes those of the segments below it.
  // So it stays inside the oldest one whose indexes may lack something: with the next append, the end of the active
  // segment may become the base of another.
  MOLDAU_ASSERT(flushed_ <= saved_ && saved_ <= writer_.synced_end());
  // Journal rule 5: indexes, snapshots and the recovery point describe only bytes that the segments have synced.
  MOLDAU_ASSERT(saved_ <= writer_.segments_synced_end());
  const segment& first = segments_.rolled().empty() ? segments_.active() : *segments_.rolled().front();
  const offset end = segments_.rolled().empty() ? log_end_ : first.pending_snapshot_at;
  const offset point =
      std::max({first.base, flushed_, std::min({writer_.synced_end(), writer_.segments_synced_end(), end - 1})});
  return std::min(point, recovery_point_max_.value_or(point));
}

void log::set_high_watermark(offset at) {
  assert_own_core();
  high_watermark_ = std::clamp(at, log_start_, log_end_);
  producers_.forget_completed_below(high_watermark_);
}

offset log::last_stable_offset() const {
  const auto unstable = producers_.first_unstable_offset();
  return unstable && *unstable < high_watermark_ ? std::max(*unstable, log_start_) : high_watermark_;
}

std::int64_t log::last_append_ms() const {
  return std::min(segments_.active().largest_time.value_or(time_position{}).timestamp_ms,
                  segments_.active().modified_ms);
}

std::vector<segment_extent> log::segment_extents() const {
  std::vector<segment_extent> out;
  out.reserve(segments_.size());
  for (const auto& [base, one] : segments_) {
    out.push_back({.base = base, .written_bytes = one->written, .is_finished = one->indexes == nullptr});
  }
  return out;
}

void log::begin_epoch(leader_epoch epoch) {
  assert_own_core();
  // Recovery drops an epoch without records, so there is no reason to write it yet.
  if (epochs_.assign(epoch, log_end_)) writer_.note_changed_epochs();
}

}  // namespace moldau::storage
