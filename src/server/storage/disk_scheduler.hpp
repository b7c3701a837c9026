#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/storage/background_share.hpp"
#include "server/storage/backlog_window.hpp"
#include "server/storage/cold_read_limit.hpp"
#include "server/storage/disk_saturation.hpp"

namespace moldau::storage {

/// Puts acknowledgements first at one log directory's disk.
///
/// Background jobs (consumers' cold reads, compaction, uploads and moves) start in the order of their arrival, at the
/// pace that `background_share` allows. The sync groups report the syncs that acknowledgements wait for.
///
/// One for all cores. Thread safe; outlives its callers.
class disk_scheduler {
 public:
  /// A request's reads wait for their turns no longer than this in all. Clients' timeouts are 10 s or more.
  static constexpr rt::duration read_wait_max = std::chrono::seconds(5);

  /// `workers_max` of the directory's workers may run cold reads and background jobs at once.
  disk_scheduler(std::string directory, unsigned workers_max)
      : directory_(std::move(directory)), workers_(workers_max), share_(workers_max) {}

  /// Waits until the next background job may start, but not beyond `deadline`. A hung disk doesn't block this. A job
  /// that has become needless meanwhile leaves the queue without using a turn.
  [[nodiscard]] rt::task<void> await_turn(rt::world& home, rt::time_point deadline = rt::time_point::max(),
                                          std::function<bool()> is_needless = {});
  /// Waits for one of the workers. Reads that an acknowledgement or a coordinator waits for call only this.
  [[nodiscard]] auto take_worker(rt::world& home) { return workers_.enter(home); }
  /// Call after each background job.
  void note_job(rt::time_point begun, rt::time_point now);

  /// For the writes of replicas that are catching up.
  [[nodiscard]] backlog_window& backlog() { return backlog_; }

  void begin_sync(rt::time_point now);
  void end_sync(rt::time_point begun, rt::time_point now);
  /// When the oldest running sync began. Its wait for a worker counts too.
  [[nodiscard]] std::optional<rt::time_point> oldest_sync_start();
  /// See `disk_saturation`. It takes no lock.
  [[nodiscard]] rt::duration queue_time() const { return queue_time_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool is_saturated() const { return queue_time() > rt::duration::zero(); }

 private:
  class ticket;
  struct waiter {
    rt::world* home = nullptr;
    std::weak_ptr<rt::event> wake;
  };

  const std::string directory_;
  cold_read_limit workers_;
  backlog_window backlog_;
  std::atomic<rt::duration> queue_time_{};
  /// Guards the members below.
  std::mutex mutex_;
  std::list<waiter> queue_;
  rt::time_point next_warning_{};
  background_share share_;
  disk_saturation saturation_;
  /// At most two for each core.
  std::vector<rt::time_point> sync_starts_;
};

/// Runs a blocking job on a worker of `disk` when its turn has come; without a scheduler, at once. A job should take
/// milliseconds, because it can't be interrupted.
[[nodiscard]] rt::task<void> run_background_job(disk_scheduler* scheduler, rt::world& disk, rt::work job);

}  // namespace moldau::storage
