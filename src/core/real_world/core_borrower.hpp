#pragma once

#include <chrono>
#include <vector>

#include "core/rt/world.hpp"

namespace moldau::real_world {

class core_world;
class worker_pool;

/// A turn of a core takes on no new work after this time, and a thread defers a wake-up for no longer.
inline constexpr rt::duration turn_time_max = std::chrono::microseconds(200);

/// Lets a thread that is about to sleep run the idle cores that it has posted to, instead of waking their threads.
///
/// Waking a thread costs several times as much as most messages do. So a request passes through all cores of a lightly
/// loaded host on the thread that received it, and a worker runs its job's continuation itself. A core still runs on
/// one thread at a time, and its work keeps its order. Belongs to the thread that made it.
class core_borrower {
 public:
  /// It borrows only cores of the host that has these workers.
  explicit core_borrower(const worker_pool& of_host) : host_(&of_host) {}
  core_borrower(const core_borrower&) = delete;
  core_borrower& operator=(const core_borrower&) = delete;
  ~core_borrower() { wake_cores(); }

  /// The calling thread's, between `begin` and `run_cores` or `wake_cores`; otherwise null.
  [[nodiscard]] static core_borrower* current();

  [[nodiscard]] bool is_of(const worker_pool& of_host) const { return host_ == &of_host; }
  /// From now on this thread's posts wake no thread before `until`. The thread must not block meanwhile.
  void begin(rt::time_point until);
  /// Takes the duty to run `core`, or to wake its thread.
  void defer(core_world& core) { deferred_.push_back(&core); }
  /// Call it between two pieces of work.
  void wake_cores_if_late();
  /// Runs the deferred cores, and those that they post to, until the time is over; wakes the threads of the rest.
  void run_cores();
  void wake_cores();

 private:
  const worker_pool* host_;
  std::vector<core_world*> deferred_;
  rt::time_point until_;
};

/// Tells whether a core's thread has time to spare for other cores. A busy one wakes their threads, so that a loaded
/// host uses all of its processors.
class load_meter {
 public:
  /// The thread has slept from `from` to `to`; both are the same if it only polled.
  void add_sleep(rt::time_point from, rt::time_point to);
  /// Whether it slept for a third of the last period.
  [[nodiscard]] bool is_light() const { return is_light_; }

 private:
  rt::time_point period_start_;
  rt::duration slept_{};
  bool is_light_ = true;
};

}  // namespace moldau::real_world
