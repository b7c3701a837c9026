#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "core/rt/host_disks.hpp"
#include "core/rt/reserved_world.hpp"
#include "core/rt/world.hpp"
#include "testing/sim/file_system.hpp"
#include "testing/sim/log_book.hpp"
#include "testing/sim/network.hpp"
#include "testing/sim/scheduler.hpp"
#include "testing/sim/transport.hpp"

namespace moldau::testing::sim {

class host;
class process;

/// What all hosts of a simulation share.
struct machinery {
  const options& settings;
  scheduler& queue;
  network& net;
  log_book& logs;
};

/// One core of a process, as its program sees it. Once the process is dead, calls do nothing and what they are given is
/// destroyed.
class core_world final : public rt::world, public rt::reserved_workers, public rt::host_disks {
 public:
  core_world(const machinery& shared, host& on, process& in, unsigned index, std::uint64_t id);

  [[nodiscard]] rt::time_point now() const override;
  [[nodiscard]] std::int64_t wall_ms() const override;
  [[nodiscard]] std::uint64_t random() override { return random_.next(); }
  void post(rt::work what) override;
  [[nodiscard]] std::unique_ptr<rt::timer> post_at(rt::time_point at, rt::work what) override;
  [[nodiscard]] unsigned core() const override { return index_; }
  [[nodiscard]] unsigned core_count() const override;
  [[nodiscard]] rt::world& on_core(unsigned index) override;
  [[nodiscard]] rt::file_system& files() override;
  [[nodiscard]] rt::transport& net() override { return transport_; }
  [[nodiscard]] const base::logger& log() const override { return log_; }
  void run_on_worker(rt::work what, rt::work then) override;
  void run_on_reserved_worker(rt::work what, rt::work then) override;
  [[nodiscard]] rt::worker_group& add_worker_group() override;
  [[nodiscard]] std::vector<rt::pending_file_call> pending_file_calls() override;
  [[nodiscard]] std::optional<std::uint64_t> count_device_writes(const std::string& file_system_id) override;
  [[nodiscard]] rt::file_system_info file_system_of(const std::string& path) override;
  [[nodiscard]] std::optional<rt::inode_count> inodes_of(const std::string& path) override;

  void stop_for(rt::duration time);

 private:
  const machinery& shared_;
  host& host_;
  process& process_;
  unsigned index_;
  core_queue queue_;
  random_source random_;
  simulated_transport transport_;
  base::logger log_;
};

/// One run of a host's program, from start to exit, kill or power cut. Stays, dead, until the simulation's end, as
/// objects outside may still refer to its worlds.
class process final : public actor {
 public:
  process(const machinery& shared, host& on, unsigned cores, std::uint64_t number);
  ~process() override { frames_.destroy_all(); }

  [[nodiscard]] core_world& core(unsigned index) { return *cores_.at(index); }
  [[nodiscard]] unsigned core_count() const { return static_cast<unsigned>(cores_.size()); }
  [[nodiscard]] rt::file_system& files() { return files_; }
  /// Added to virtual time, it makes the monotonic clock, which doesn't go on from that of an earlier run.
  [[nodiscard]] rt::duration clock_origin() const { return clock_origin_; }

  /// Nothing of it runs any more from now on. What it has suspended is destroyed at once, or, when called from its own
  /// code, after the running event.
  void end();
  void bury() override;
  void run_on_worker(core_world& home, bool is_reserved, rt::work what, rt::work then);
  [[nodiscard]] rt::worker_group& add_worker_group() { return groups_.emplace_back(*this); }
  /// Only hung calls, and syncs that wait for the disk's queue, last beyond an event.
  [[nodiscard]] std::vector<rt::pending_file_call> pending_calls() const;
  /// The path of a hung call that occupies a worker of the shared pool; empty if there is none.
  [[nodiscard]] std::string path_blocking_shared_worker() const;

 private:
  struct job {
    rt::world* home;
    rt::work what;
    rt::work then;
  };

  struct worker_pool final : rt::worker_group {
    explicit worker_pool(process& of) : owner(of) {}
    void run(rt::work what, rt::world& home, rt::work then) override;

    process& owner;
    std::deque<job> waiting;
    /// With a worker each; by number.
    std::map<std::uint64_t, job> running;
  };

  void hand_out_work(worker_pool& pool);
  void run_job(worker_pool& pool, std::uint64_t id);
  void finish_job(worker_pool& pool, std::uint64_t id);

  const machinery& shared_;
  disk& disk_;
  rt::duration clock_origin_;
  simulated_file_system files_;
  std::vector<std::unique_ptr<core_world>> cores_;
  worker_pool workers_{*this};
  worker_pool reserved_{*this};
  std::deque<worker_pool> groups_;
  /// By the number of their job.
  std::map<std::uint64_t, rt::pending_file_call> hung_calls_;
  std::map<std::uint64_t, std::vector<queued_sync>> queued_syncs_;
  std::uint64_t jobs_ = 0;
  bool buried_ = false;
};

}  // namespace moldau::testing::sim
