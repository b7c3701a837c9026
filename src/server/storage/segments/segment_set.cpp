#include "server/storage/segments/segment_set.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {
namespace {

/// Positions in the offset index are signed 32 bits.
constexpr std::uint64_t largest_segment = std::numeric_limits<std::int32_t>::max();

}  // namespace

void segment_set::reset(segment_list loaded) {
  MOLDAU_ASSERT(!loaded.empty() && loaded.back()->indexes != nullptr);
  active_ = loaded.back();
  by_base_.clear();
  for (auto& one : loaded) by_base_.emplace(one->base, std::move(one));
  note_rewritten(active_->base);
}

segment_set::const_iterator segment_set::floor(offset at) const {
  const auto next = by_base_.upper_bound(at);
  MOLDAU_ASSERT(next != by_base_.begin());
  return std::prev(next);
}

std::uint64_t segment_set::size_bytes() const {
  std::uint64_t total = 0;
  for (const auto& one : by_base_) total += one.second->size;
  return total;
}

segment_list segment_set::list() const {
  segment_list out;
  out.reserve(by_base_.size());
  for (const auto& one : by_base_) out.push_back(one.second);
  return out;
}

void segment_set::choose_roll_jitter() {
  roll_jitter_ms_ = 0;
  const std::int64_t jitter = std::min(options_.segment_jitter_ms, options_.segment_ms_max());
  if (jitter > 0) roll_jitter_ms_ = static_cast<std::int64_t>(world_.random() % static_cast<std::uint64_t>(jitter));
}

bool segment_set::can_take(std::size_t size_bytes, offset last) const {
  const segment& in = *active_;
  if (last - in.base > std::numeric_limits<std::int32_t>::max()) return false;
  if (in.size == 0) return true;
  return in.size + size_bytes <= largest_segment &&
         (in.indexes->offsets.size() + 1) * offset_index::entry_size <= options_.segment_index_bytes &&
         (in.indexes->times.size() + 2) * time_index::entry_size <= options_.segment_index_bytes;
}

bool segment_set::must_roll(std::size_t size_bytes, offset last, std::int64_t max_timestamp_ms) const {
  const segment& in = *active_;
  if (!can_take(size_bytes, last)) return true;
  if (in.size == 0) return false;
  if (in.size + size_bytes > options_.segment_bytes) return true;
  // By the records' own clock where they have one, as Kafka does.
  const std::int64_t since = in.first_timestamp_ms.value_or(-1);
  if (since < 0 || max_timestamp_ms < 0) {
    return world_.wall_ms() - in.modified_ms > options_.segment_ms_max() - roll_jitter_ms_;
  }
  return max_timestamp_ms - since > options_.segment_ms_max() - roll_jitter_ms_;
}

void segment_set::roll(offset base, std::vector<std::byte> producers) {
  segment& old = *active_;
  old.indexes->times.maybe_append(old.largest_time.value_or(time_position{}));
  old.pending_snapshot = std::move(producers);
  old.pending_snapshot_at = base;
  rolled_.push_back(active_);

  active_ = std::make_shared<segment>(directory_, base);
  active_->indexes = std::make_unique<active_indexes>(base);
  active_->modified_ms = world_.wall_ms();
  active_->index_room = options_.segment_index_bytes;
  if (options_.preallocate) active_->preallocate = options_.segment_bytes;
  by_base_.emplace(base, active_);
}

void segment_set::finish_oldest_rolled() {
  MOLDAU_ASSERT(!rolled_.empty());
  segment& old = *rolled_.front();
  MOLDAU_ASSERT(old.synced == old.size);
  old.indexes.reset();
  old.pending_snapshot = {};
  old.inode_permit.reset();
  // Retention would close these only minutes later, and writes wait while no descriptor is free.
  for (const auto& one : rolled_) {
    if (one->synced == one->size) one->log_file.close();
  }
  rolled_.erase(rolled_.begin());
}

segment_set::cut segment_set::plan_cut(offset end, cut_at where, offset log_end) const {
  // Retention may have deleted segments while the truncation waited.
  end = std::max(end, by_base_.begin()->first);
  const auto last = floor(end);
  cut out{.end = where == cut_at::segment ? last->first : end, .last = last->second, .last_end = log_end};
  for (auto later = std::next(last); later != by_base_.end(); ++later) out.removed.push_back(later->second);
  if (!out.removed.empty()) out.last_end = out.removed.front()->base;
  return out;
}

void segment_set::replace(std::span<const std::shared_ptr<segment>> old, std::shared_ptr<segment> compacted) {
  for (const auto& one : old) {
    MOLDAU_ASSERT(one->indexes == nullptr && one != active_);
    by_base_.erase(one->base);
  }
  const offset base = compacted->base;
  by_base_.emplace(base, std::move(compacted));
}

void segment_set::note_rewritten(offset base) {
  rewritten_from_ = std::min(rewritten_from_, base);
}

offset segment_set::take_rewritten_from() {
  return std::exchange(rewritten_from_, offset(std::numeric_limits<std::int64_t>::max()));
}

bool holds(const segment_set& segments, const std::shared_ptr<segment>& one) {
  return segments.contains(one->base) && segments.floor(one->base)->second == one;
}

}  // namespace moldau::storage
