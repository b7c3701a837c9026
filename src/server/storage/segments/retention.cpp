// The segment set's choice of segments to delete.
#include <algorithm>
#include <iterator>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/segments/segment_set.hpp"

namespace moldau::storage {
namespace {

/// A tiered log's active segment that is beyond the local retention is rolled after such a time without appends.
constexpr std::int64_t idle_before_roll_ms_min = 1000;
constexpr std::int64_t idle_before_roll_ms_max = 60'000;

/// The limits for the segments on the local disk. Negative: none.
struct retention_limits {
  explicit retention_limits(const log_options& options)
      : bytes(options.is_tiered ? options.local_retention_bytes : options.retention_bytes),
        age_ms(options.is_tiered ? options.local_retention_ms : options.retention_ms),
        log(options) {}

  [[nodiscard]] bool is_too_old(const segment& one, std::int64_t now_ms) const {
    // A timestamp in the future must not keep uploaded segments on the disk.
    const std::int64_t newest_ms = log.is_tiered ? std::min(one.newest_ms(log), one.modified_ms) : one.newest_ms(log);
    return age_ms >= 0 && now_ms - newest_ms > age_ms;
  }

  std::int64_t bytes;
  std::int64_t age_ms;
  const log_options& log;
};

}  // namespace

segment_list segment_set::find_below(offset log_start) const {
  segment_list out;
  for (auto it = by_base_.begin(); std::next(it) != by_base_.end() && std::next(it)->first <= log_start; ++it) {
    out.push_back(it->second);
  }
  return out;
}

segment_set::expired segment_set::find_expired(std::int64_t now_ms, offset log_end, offset end_max) const {
  const retention_limits limits(options_);
  expired out;
  auto excess = limits.bytes < 0 ? std::int64_t{-1} : static_cast<std::int64_t>(size_bytes()) - limits.bytes;
  // Stops at the first segment that has to stay, so that no gap appears.
  for (auto it = by_base_.begin(); it != by_base_.end(); ++it) {
    const segment& one = *it->second;
    const bool is_last = std::next(it) == by_base_.end();
    if ((is_last ? log_end : std::next(it)->first) > end_max || (is_last && one.size == 0)) break;
    const bool is_too_large = excess - static_cast<std::int64_t>(one.size) >= 0;
    const bool is_too_old = limits.is_too_old(one, now_ms);
    if (!is_too_large && !is_too_old) break;
    // A segment that goes for its age lowers the excess too.
    excess -= static_cast<std::int64_t>(one.size);
    out.reason = is_too_old ? "retention.ms has passed" : "the log is larger than retention.bytes";
    if (options_.is_tiered) out.reason = "they are in the object store, and beyond the local retention";
    out.segments.push_back(it->second);
  }
  return out;
}

bool segment_set::must_roll_for_upload(std::int64_t now_ms) const {
  if (!options_.is_tiered) return false;
  const retention_limits limits(options_);
  // A segment that is being written to isn't rolled: records with old timestamps would get a segment at each check.
  const std::int64_t idle_ms = now_ms - active_->modified_ms;
  if (limits.is_too_old(*active_, now_ms) &&
      idle_ms > std::clamp(limits.age_ms, idle_before_roll_ms_min, idle_before_roll_ms_max)) {
    return true;
  }
  return limits.bytes >= 0 && std::cmp_greater(active_->size, limits.bytes) && idle_ms > idle_before_roll_ms_max;
}

segment_list segment_set::find_without_times() const {
  segment_list out;
  for (const auto& [base, one] : by_base_) {
    // A segment with its indexes in memory and no time is empty, and its files may not exist yet.
    if (!one->largest_time && one->indexes == nullptr) out.push_back(one);
  }
  return out;
}

void segment_set::close_finished_files() {
  for (const auto& [base, one] : by_base_) {
    if (one->indexes == nullptr) one->close_files();
  }
}

void segment_set::remove(const std::shared_ptr<segment>& gone) {
  MOLDAU_ASSERT(gone != active_);
  by_base_.erase(gone->base);
  std::erase(rolled_, gone);
}

}  // namespace moldau::storage
