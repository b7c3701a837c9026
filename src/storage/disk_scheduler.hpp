#pragma once

#include <mutex>
#include <string>

#include "rt/task.hpp"
#include "rt/world.hpp"
#include "storage/background_share.hpp"
#include "storage/cold_read_limit.hpp"

namespace moldau::storage {

/// Puts acknowledgements first at one log directory's disk.
///
/// Background jobs (consumers' cold reads, compaction, uploads and moves) start in the order of their arrival, at the
/// pace that `background_share` allows. The sync groups report the syncs that acknowledgements wait for.
///
/// One for all cores. Thread safe; outlives its callers.
class disk_scheduler {
 public:
  /// `workers_max` of the directory's workers may run cold reads and background jobs at once.
  disk_scheduler(std::string directory, unsigned workers_max)
      : directory_(std::move(directory)), workers_(workers_max), share_(workers_max) {}

  /// Waits until the next background job may start. A hung disk doesn't block this.
  [[nodiscard]] rt::task<void> await_turn(rt::world& home);
  /// Waits for one of the workers. Reads that an acknowledgement or a coordinator waits for call only this.
  [[nodiscard]] auto take_worker(rt::world& home) { return workers_.enter(home); }
  /// Call after each background job.
  void note_job(rt::time_point begun, rt::time_point now);

  void begin_sync(rt::time_point now);
  void end_sync(rt::time_point begun, rt::time_point now);

 private:
  const std::string directory_;
  /// Held by the job that starts next.
  cold_read_limit next_in_line_{1};
  cold_read_limit workers_;
  /// Used by the holder of `next_in_line_`.
  rt::time_point next_notice_{};
  std::mutex mutex_;
  background_share share_;
};

/// Runs a blocking job on a worker of `disk` when its turn has come; without a scheduler, at once. A job should take
/// milliseconds, because it can't be interrupted.
[[nodiscard]] rt::task<void> run_background_job(disk_scheduler* scheduler, rt::world& disk, rt::work job);

}  // namespace moldau::storage
