#include "storage/log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "storage/folder_scan.hpp"
#include "storage/log_recovery.hpp"
#include "storage/segment.hpp"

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
      cold_reads_(context.cold_reads),
      context_checkpoint_(std::move(context.checkpoint)),
      tail_(*context.tail),
      changing_(*context.world),
      compacting_(*context.world) {
  directory_ = loaded.directory;
  partition_ = loaded.partition;
  topic_id_ = loaded.topic_id;
  integrity_ = loaded.integrity;
  missing_from_ = loaded.missing_from;
  checks_segments_ = loaded.checks_segments;
  is_replicated_ = loaded.replicated;
  set_options(loaded.options);
  adopt(std::move(loaded));
  high_watermark_ = log_start_;
  producers_expired_ms_ = world_.wall_ms();
  sync_.add(*this);
}

log::~log() = default;

void log::adopt(loaded_log&& loaded) {
  MOLDAU_ASSERT(!loaded.segments.empty() && loaded.segments.back()->indexes != nullptr);
  MOLDAU_ASSERT(loaded.segments.front()->base <= loaded.log_start && loaded.log_start <= loaded.log_end);
  MOLDAU_ASSERT(loaded.epochs.entries().empty() || loaded.epochs.entries().back().start_offset <= loaded.log_end);
  // A write or sync under way would move the marks past the new end.
  MOLDAU_ASSERT(writing_.empty() && syncing_.parts.empty() && late_sync_.parts.empty());
  // A replay would put the old bytes back.
  MOLDAU_ASSERT(!marker_);
  segments_.clear();
  for (auto& one : loaded.segments) segments_.emplace(one->base, std::move(one));
  active_ = segments_.rbegin()->second.get();
  rewritten_from_ = std::min(rewritten_from_, active_->base);
  gaps_ = std::move(loaded.gaps);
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
  written_.retreat(log_end_);
  synced_.retreat(log_end_);
  write_mark_ = segments_synced_end_ = log_end_;
  high_watermark_ = std::clamp(high_watermark_, log_start_, log_end_);
}

void log::set_options(const log_options& options) {
  assert_own_core();
  options_ = options;
  roll_jitter_ms_ = 0;
  const std::int64_t jitter = std::min(options.segment_jitter_ms, options.segment_ms_max());
  if (jitter > 0) roll_jitter_ms_ = static_cast<std::int64_t>(world_.random() % static_cast<std::uint64_t>(jitter));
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

error log::fail_directory(error why) {
  sync_.fail(why);
  return {.code = errc::kafka_storage_error, .message = std::move(why.message)};
}

offset log::recovery_point() const {
  // Recovery completes the indexes of the segment that the point lies in, and believes those of the segments below it.
  // So it stays inside the oldest one whose indexes may lack something: with the next append, the end of the active
  // segment may become the base of another.
  MOLDAU_ASSERT(flushed_ <= saved_ && saved_ <= synced_.reached());
  const segment& first = rolled_.empty() ? *active_ : *rolled_.front();
  const offset end = rolled_.empty() ? log_end_ : first.pending_snapshot_at;
  const offset point = std::max({first.base, flushed_, std::min({synced_.reached(), segments_synced_end_, end - 1})});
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

std::uint64_t log::size_bytes() const {
  std::uint64_t total = 0;
  for (const auto& one : segments_) total += one.second->size;
  return total;
}

std::int64_t log::last_append_ms() const {
  return std::min(active_->largest_time.value_or(time_position{}).timestamp_ms, active_->modified_ms);
}

std::vector<std::shared_ptr<segment>> log::segment_list() const {
  std::vector<std::shared_ptr<segment>> out;
  out.reserve(segments_.size());
  for (const auto& one : segments_) out.push_back(one.second);
  return out;
}

std::vector<segment_extent> log::segment_extents() const {
  std::vector<segment_extent> out;
  out.reserve(segments_.size());
  for (const auto& [base, one] : segments_) {
    out.push_back({.base = base, .written_bytes = one->written, .is_finished = one->indexes == nullptr});
  }
  return out;
}

offset log::take_rewritten_from() {
  return std::exchange(rewritten_from_, offset(std::numeric_limits<std::int64_t>::max()));
}

void log::begin_epoch(leader_epoch epoch) {
  assert_own_core();
  // Recovery drops an epoch without records, so there is no reason to write it yet.
  if (epochs_.assign(epoch, log_end_)) epochs_dirty_ = true;
}

}  // namespace moldau::storage
