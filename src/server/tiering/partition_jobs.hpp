#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "core/rt/event.hpp"
#include "core/wire/tiering_status.hpp"
#include "server/tiering/core_context.hpp"

namespace moldau::tiering {

/// Lets a number of a core's uploads run at once, in the order of arrival.
class upload_slots {
 public:
  explicit upload_slots(rt::world& world) : world_(world) {}
  [[nodiscard]] rt::task<void> acquire(std::size_t count_max);
  void release();

 private:
  rt::world& world_;
  std::size_t used_ = 0;
  std::deque<rt::completion<bool>*> waiting_;
};

/// The background work for one tiered replica. Its jobs run side by side, so that a store that is down holds up only
/// those that need it. A job that fails is retried with a growing delay.
class partition_jobs : public std::enable_shared_from_this<partition_jobs> {
 public:
  partition_jobs(core_context& core, upload_slots& slots, const replica::partition& partition);

  /// Starts the jobs that have something to do, or has the running ones check again.
  void start();
  [[nodiscard]] wire::tiering_status status() const;
  [[nodiscard]] bool has_searched_in(leader_epoch epoch) const { return checked_in_ == epoch; }
  /// Whether the store has segments that can't be listed again. Nothing until this leader has counted them.
  [[nodiscard]] std::optional<bool> has_kept_segments(const replica::partition& partition) const;

 private:
  /// A step returns whether to go on at once.
  using step = rt::task<result<bool>> (partition_jobs::*)();
  struct job {
    step run;
    core_context::activity kind;
    bool is_running = false;
    bool is_due_again = false;
    std::string error = {};
  };
  enum job_index : std::uint8_t { restart_job, retention_job, confirm_job, upload_job, deletion_job };

  void start(job_index which);
  rt::task<void> run(std::shared_ptr<partition_jobs> self, job& which);
  [[nodiscard]] replica::partition* find() { return core_.is_stopping() ? nullptr : core_.shard().find_partition(id_); }
  void update_gauges();
  /// These are empty if there is nothing to report.
  [[nodiscard]] std::string describe_failure() const;
  [[nodiscard]] std::string describe_unserved_records() const;

  rt::task<result<bool>> restart();
  rt::task<result<bool>> apply_retention();
  rt::task<result<bool>> confirm_uploads();
  rt::task<result<bool>> upload();
  rt::task<result<bool>> delete_objects();

  core_context& core_;
  upload_slots& slots_;
  topic_id_partition id_;
  std::string name_;
  std::string folder_;
  std::array<job, 5> jobs_;

  /// The remote log whose dropped segments have been deleted.
  std::shared_ptr<const metadata::remote_log> cleaned_;
  /// In this epoch, the forgotten segments have been listed or marked. Uploads and deletions wait for that.
  leader_epoch checked_in_ = no_leader_epoch;
  leader_epoch swept_in_ = no_leader_epoch;
  rt::time_point next_sweep_{};
  /// The marked segments that the last sweep found.
  std::size_t kept_segments_ = 0;
  /// Objects with this number belong to an upload that was given up.
  std::int64_t abandoned_number_ = -1;

  std::int64_t remote_bytes_ = 0;
  std::int64_t lag_bytes_ = 0;
  std::unique_ptr<base::gauge> remote_bytes_gauge_;
  std::unique_ptr<base::gauge> lag_bytes_gauge_;
  std::unique_ptr<base::gauge> failing_gauge_;
};

}  // namespace moldau::tiering
