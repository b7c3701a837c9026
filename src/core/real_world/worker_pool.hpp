#pragma once

#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "core/rt/host_disks.hpp"
#include "core/rt/world.hpp"

namespace moldau::real_world {

/// Threads for calls that block. A thread starts when there is work and no thread is idle, up to a bound, and stays
/// until `stop`. The thread that fell idle last is woken first, since its caches are warm. Thread safe.
class worker_pool final : public rt::worker_group {
 public:
  /// With `may_borrow`, a worker runs `then` itself if its core is idle (`core_borrower`). A host's further pools
  /// name its first one as `shared`, by which borrowers know the host.
  worker_pool(unsigned bound, bool may_borrow, const worker_pool* shared = nullptr);
  worker_pool(const worker_pool&) = delete;
  worker_pool& operator=(const worker_pool&) = delete;
  ~worker_pool();

  /// Runs `what` on a worker and posts `then` to `home`. An exception that leaves `what` is thrown on `home`'s loop
  /// instead. After `stop` both are dropped.
  void run(rt::work what, rt::world& home, rt::work then) override;
  /// Finishes what was given before and ends the threads. Once `stop` has begun, call nothing but `run`.
  void stop();

  [[nodiscard]] unsigned bound() const { return bound_; }
  [[nodiscard]] bool may_borrow() const { return may_borrow_; }

 private:
  struct job {
    rt::work what;
    rt::world* home;
    rt::work then;
  };
  class sleeper;

  void loop();
  /// Waits for a job; false when the pool has stopped and none is left.
  [[nodiscard]] bool take_job(sleeper& self, job& into);

  const unsigned bound_;
  const bool may_borrow_;
  const worker_pool& shared_;
  std::mutex mutex_;
  std::deque<job> jobs_;
  std::vector<std::thread> threads_;
  std::vector<sleeper*> idle_;
  bool stopping_ = false;
};

}  // namespace moldau::real_world
