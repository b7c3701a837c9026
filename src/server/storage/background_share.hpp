#pragma once

#include <chrono>
#include <optional>

#include "core/rt/world.hpp"

namespace moldau::storage {

/// Decides how much of a disk its background jobs get, from the duration of the disk's syncs.
///
/// The share is the average number of jobs that run at once, and is enforced by the pause between their starts. It
/// shrinks quickly while syncs take much longer than they do without background jobs, and otherwise grows slowly. If
/// syncs stay slow at the smallest share, the jobs aren't the cause, and that duration becomes the usual one.
///
/// A plain object: time comes in as an argument.
class background_share {
 public:
  static constexpr double smallest = 1.0 / 16;
  /// Between the starts of two jobs, however long they take.
  static constexpr rt::duration pause_max = std::chrono::seconds(1);

  /// At the share `largest`, and on a disk with rare syncs or none, jobs don't pause.
  explicit background_share(double largest) : largest_(largest), share_(largest) {}

  [[nodiscard]] double value() const { return share_; }
  /// While jobs run, the time that a sync would usually take without them.
  [[nodiscard]] std::optional<rt::duration> sync_time_without_jobs(rt::time_point now) const;

  /// Returns zero if a job starts now, and otherwise how long it has to wait.
  [[nodiscard]] rt::duration try_start_job(rt::time_point now);
  void end_job(rt::time_point begun, rt::time_point now);

  void begin_sync(rt::time_point now);
  void end_sync(rt::time_point begun, rt::time_point now);

 private:
  using seconds = std::chrono::duration<double>;

  [[nodiscard]] bool have_jobs_ceased(rt::time_point now) const;
  [[nodiscard]] bool have_syncs_ceased(rt::time_point now) const;
  [[nodiscard]] bool are_syncs_rare(rt::time_point now) const;
  void adjust(double latency_s, rt::time_point now);

  const double largest_;
  double share_;

  std::optional<rt::time_point> last_job_start_;
  std::optional<rt::time_point> last_job_activity_;
  /// A moving average of the jobs' duration.
  std::optional<double> job_s_;

  unsigned running_syncs_ = 0;
  std::optional<rt::time_point> last_sync_end_;
  /// A spell lasts while any sync runs. They are counted from the last long gap between two.
  unsigned spells_ = 0;
  rt::time_point spell_begun_{};
  /// The share is adjusted once for each window.
  rt::time_point window_begun_{};
  double window_sum_s_ = 0;
  double window_sum_of_squares_ = 0;
  /// A moving average of the windows' latency.
  std::optional<double> recent_latency_s_;
  /// The same without background jobs; 0 while it is unknown.
  double usual_latency_s_ = 0;
};

}  // namespace moldau::storage
