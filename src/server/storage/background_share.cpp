#include "server/storage/background_share.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::storage {
namespace {

constexpr auto share_window = std::chrono::milliseconds(50);
/// Syncs or jobs have ceased after this long without one. It exceeds `pause_max`.
constexpr auto disk_quiet_time = std::chrono::seconds(2);

/// Syncs are rare while a gap of this length follows every few of them. Jobs that paused for them would leave the disk
/// idle for most of the time.
constexpr auto rare_sync_gap = std::chrono::milliseconds(250);
constexpr unsigned rare_spells_max = 4;

/// Syncs count as slow above this multiple of their usual latency, plus the margin.
constexpr double tolerated_slowdown = 2;
constexpr double tolerated_margin_s = 0.005;
/// While jobs run one at a time, a sync may also wait for one, up to this long. No share could prevent that.
constexpr double tolerated_job_s = 0.05;

/// The first jobs beside syncs start with this share.
constexpr double initial_share = 0.5;
/// Factors for one window.
constexpr double share_growth = 1.1;
constexpr double steepest_share_cut = 0.25;

/// The weight of a new value in a moving average.
constexpr double newest_weight = 1.0 / 8;

double moving_average(std::optional<double> before, double value) {
  return before ? *before + (value - *before) * newest_weight : value;
}

}  // namespace

std::optional<rt::duration> background_share::sync_time_without_jobs(rt::time_point now) const {
  if (have_jobs_ceased(now)) return std::nullopt;
  return std::chrono::duration_cast<rt::duration>(seconds(usual_latency_s_));
}

bool background_share::have_jobs_ceased(rt::time_point now) const {
  return !last_job_activity_ || now - *last_job_activity_ >= disk_quiet_time;
}

bool background_share::have_syncs_ceased(rt::time_point now) const {
  return running_syncs_ == 0 && (!last_sync_end_ || now - *last_sync_end_ >= disk_quiet_time);
}

bool background_share::are_syncs_rare(rt::time_point now) const {
  return spells_ <= rare_spells_max && (running_syncs_ == 0 || now - spell_begun_ < rare_sync_gap);
}

rt::duration background_share::try_start_job(rt::time_point now) {
  last_job_activity_ = now;
  if (have_syncs_ceased(now)) share_ = largest_;
  if (share_ < largest_ && last_job_start_ && job_s_ && !are_syncs_rare(now)) {
    const auto pause = std::min(std::chrono::duration_cast<rt::duration>(seconds(*job_s_ / share_)), pause_max);
    if (now < *last_job_start_ + pause) return *last_job_start_ + pause - now;
  }
  last_job_start_ = now;
  return rt::duration::zero();
}

void background_share::end_job(rt::time_point begun, rt::time_point now) {
  last_job_activity_ = now;
  job_s_ = moving_average(job_s_, seconds(std::min(now - begun, pause_max)).count());
}

void background_share::begin_sync(rt::time_point now) {
  if (have_syncs_ceased(now)) {
    // The new writers may be quite unlike the last ones.
    recent_latency_s_.reset();
    usual_latency_s_ = window_sum_s_ = window_sum_of_squares_ = 0;
    window_begun_ = now;
  }
  if (running_syncs_++ > 0) return;
  const bool follows_gap = !last_sync_end_ || now - *last_sync_end_ >= rare_sync_gap;
  spells_ = follows_gap ? 1 : std::min(spells_, rare_spells_max) + 1;
  spell_begun_ = now;
}

void background_share::end_sync(rt::time_point begun, rt::time_point now) {
  MOLDAU_ASSERT(running_syncs_ > 0);
  --running_syncs_;
  last_sync_end_ = now;
  // The syncs of several cores can overlap for any length of time.
  if (now - spell_begun_ >= rare_sync_gap) spells_ = rare_spells_max + 1;
  const double took_s = seconds(now - begun).count();
  window_sum_s_ += took_s;
  window_sum_of_squares_ += took_s * took_s;
  if (now - window_begun_ < share_window || window_sum_s_ <= 0) return;
  window_begun_ = now;
  // Weighted by duration, because a sync that takes twice as long also delays twice as many writes.
  adjust(std::exchange(window_sum_of_squares_, 0) / std::exchange(window_sum_s_, 0), now);
}

void background_share::adjust(double latency_s, rt::time_point now) {
  const double recent_s = moving_average(recent_latency_s_, latency_s);
  recent_latency_s_ = recent_s;
  if (have_jobs_ceased(now)) {
    usual_latency_s_ = recent_s;
    share_ = std::min(initial_share, largest_);
    return;
  }
  if (share_ <= smallest) usual_latency_s_ = moving_average(usual_latency_s_, std::min(latency_s, recent_s));
  usual_latency_s_ = std::min(usual_latency_s_, recent_s);
  const double tolerated_s = usual_latency_s_ * tolerated_slowdown + tolerated_margin_s;
  // Not at the smallest share, where the usual latency has to be learnt in full.
  const double collision_s = share_ > smallest && share_ <= 1 ? std::min(job_s_.value_or(0), tolerated_job_s) : 0;
  const bool is_slow = latency_s > tolerated_s + collision_s;
  const double factor = is_slow ? std::max(tolerated_s / latency_s, steepest_share_cut) : share_growth;
  share_ = std::max(std::min(share_ * factor, largest_), smallest);
}

}  // namespace moldau::storage
