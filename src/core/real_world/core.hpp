#pragma once

#include <array>
#include <atomic>
#include <exception>
#include <mutex>
#include <vector>

#include "core/bytes/block_cache.hpp"
#include "core/real_world/disk_services.hpp"
#include "core/real_world/poller.hpp"
#include "core/real_world/posix_file_system.hpp"
#include "core/real_world/timer_queue.hpp"
#include "core/real_world/worker_pool.hpp"
#include "core/rt/host_disks.hpp"
#include "core/rt/reserved_world.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"

namespace moldau::real_world {

class core_world;

/// The worlds of one host, for finding one another.
using core_list = std::vector<std::unique_ptr<core_world>>;

/// One core: an event loop, and the world that work on it sees. Its own thread waits for its events. While that thread
/// sleeps, another one may borrow the core (`core_borrower`).
class core_world final : public rt::world, public rt::reserved_workers, public rt::host_disks, private poller::watcher {
 public:
  core_world(unsigned index, const core_list& all, worker_pool& workers, disk_services& disks, const base::logger& log,
             bool may_borrow);
  ~core_world() override;
  core_world(const core_world&) = delete;
  core_world& operator=(const core_world&) = delete;

  /// Runs the loop on this thread until `stop`.
  void run();
  /// Runs the queued work on this thread, unless another thread does. Work that is left at `until` goes to the core's
  /// own thread, and so does an exception.
  void run_borrowed(rt::time_point until);
  /// Any thread. Makes the core's own thread look for work.
  void wake() { poller_.interrupt(); }
  /// Any thread. Drops what is posted from now on.
  void stop();
  /// Drops what was never run, and then (on all cores, when all have dropped theirs) takes down the coroutines that
  /// still wait. After `run`; any thread.
  void drop_pending();
  void drop_coroutines() { frames_.destroy_all(); }
  [[nodiscard]] poller& events() { return poller_; }

  rt::time_point now() const override { return std::chrono::steady_clock::now(); }
  std::int64_t wall_ms() const override;
  /// From the system's generator, a block at a time.
  std::uint64_t random() override;
  void post(rt::work what) override;
  std::unique_ptr<rt::timer> post_at(rt::time_point at, rt::work what) override;
  unsigned core() const override { return index_; }
  unsigned core_count() const override { return static_cast<unsigned>(all_.size()); }
  rt::world& on_core(unsigned index) override { return *all_[index]; }
  rt::file_system& files() override { return files_; }
  rt::transport& net() override { return *net_; }
  const base::logger& log() const override { return log_; }
  void run_on_worker(rt::work what, rt::work then) override;
  void run_on_reserved_worker(rt::work what, rt::work then) override;
  rt::worker_group& add_worker_group() override { return disks_.add_worker_group(); }
  std::vector<rt::pending_file_call> pending_file_calls() override { return disks_.tracker()->pending(); }
  std::optional<std::uint64_t> count_device_writes(const std::string& file_system_id) override;
  rt::file_system_info file_system_of(const std::string& path) override;
  std::optional<rt::inode_count> inodes_of(const std::string& path) override;

 private:
  enum class loop_state : unsigned char {
    idle,     ///< No work is queued.
    due,      ///< Work is queued, and a thread is on its way.
    running,  ///< A thread holds the core, and will look at the queues again before it leaves.
  };

  /// Queues the events, and takes the core for its own thread. False if it is borrowed or stopped.
  [[nodiscard]] bool enter(std::vector<poller::event>& events);
  /// Runs queued events and work, then releases the core. Returns whether some are left.
  [[nodiscard]] bool run_turn(rt::time_point until, bool is_borrowed);
  /// Moves the queues to the lists of the turn, if those are finished. Needs the mutex. False if there is no work.
  bool refill();
  void arm_timer();
  /// The timer has fired.
  void on_ready(std::uint32_t events) override;

  const unsigned index_;
  const core_list& all_;
  worker_pool& workers_;
  disk_services& disks_;
  worker_pool reserved_{rt::reserved_workers::count, false};
  const bool may_borrow_;
  const base::logger log_;
  posix_file_system files_;

  bytes::block_cache blocks_;
  poller poller_;
  std::unique_ptr<rt::transport> net_;

  rt::detached_frames frames_;
  timer_queue timers_;
  std::optional<rt::time_point> armed_for_;
  bool firing_ = false;

  /// Guards the five below, and orders the turns of different threads.
  std::mutex mutex_;
  std::vector<rt::work> queue_;
  std::vector<poller::event> ready_;
  /// Not idle before `run`, so that nobody borrows the core until then.
  loop_state state_ = loop_state::due;
  bool stopped_ = false;
  std::exception_ptr borrowed_failure_;
  /// Calls of `post` that have released the mutex and still use the poller. Their work may already have ended the host.
  std::atomic<unsigned> waking_ = 0;

  /// The lists that a turn works through, and its place in each. They keep their memory from turn to turn.
  std::vector<rt::work> running_;
  std::size_t ran_ = 0;
  std::vector<poller::event> handling_;
  std::size_t handled_ = 0;

  std::array<std::uint64_t, 32> random_block_{};
  std::size_t random_left_ = 0;
};

}  // namespace moldau::real_world
