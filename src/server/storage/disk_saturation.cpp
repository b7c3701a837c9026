#include "server/storage/disk_saturation.hpp"

#include <algorithm>

namespace moldau::storage {
namespace {

// In multiples of a sync's duration on the saturated disk.
constexpr int probe_interval_min = 8;
constexpr int probe_interval_max = 256;
constexpr int probe_ignored_time = 2;
constexpr int probe_time = 8;

/// A failed probe has wasted bandwidth, so the next one waits this many times as long.
constexpr int probe_backoff_factor = 8;

}  // namespace

void disk_saturation::note_sync(rt::time_point begun, rt::time_point now, std::optional<rt::duration> without_jobs) {
  if (begun < ignored_until_) return;
  const bool was_saturated = is_saturated();
  const rt::duration took = now - begun;
  quickest_ = std::min(quickest_, took);
  // One hiccup doesn't make a disk saturated.
  const rt::duration counted = std::min({took, without_jobs.value_or(took), 4 * std::max(recent_, limit())});
  recent_ += (counted - recent_) / 8;
  if (!is_saturated()) return;
  if (!was_saturated) {
    saturated_since_ = now;
    probe_interval_ =
        now < probe_end_ ? std::min(probe_backoff_factor * probe_interval_, probe_interval_max) : probe_interval_min;
  }
  // The average lags behind at first.
  const rt::duration sync_time = std::max(recent_, took);
  if (now - saturated_since_ < probe_interval_ * sync_time) return;
  ignored_until_ = now + probe_ignored_time * sync_time;
  probe_end_ = now + probe_time * sync_time;
  // Close to the limit, so that one very slow sync ends the probe.
  recent_ = limit() * 2 / 3;
}

}  // namespace moldau::storage
