#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"

namespace moldau::storage {

/// The totals of one directory's limits, over all cores.
struct directory_load {
  std::atomic<int> waiting_writers = 0;
  std::atomic<std::uint64_t> waits = 0;
  /// The unsynced bytes that count against the limits.
  std::atomic<std::uint64_t> counted_bytes = 0;
  std::atomic<std::uint64_t> synced_bytes = 0;
};

/// Limits the bytes that the logs of one core and directory have taken, but not yet made durable.
///
/// The limit is what the disk syncs in `backlog_time`, at the best rate of this core's last few rounds. A core that was
/// alone on the disk has measured all of its bandwidth, so the other cores' unsynced bytes count too. Without a recent
/// round the limit is a small floor, from which a fast disk raises it within a round or two.
///
/// Writers ask before they append, and wait in the order of their arrival. The last one may exceed the limit by its own
/// size. They wait only for syncs, which need neither the memory for requests nor another node.
///
/// Lives on one core.
class unsynced_limit {
 public:
  /// This much of each log doesn't count, so a quiet partition never waits. It costs the disk about as much as the
  /// log's sync does in any case.
  static constexpr std::uint64_t free_bytes_per_log = 64U << 10U;

  unsynced_limit(rt::world& world, rt::duration backlog_time);
  unsynced_limit(const unsynced_limit&) = delete;
  unsynced_limit& operator=(const unsynced_limit&) = delete;

  /// Call it before the first write. `load` outlives this object.
  void share_directory(directory_load& load) { load_ = &load; }
  /// Adds 1 to `into` from when the limit is reached until a little after the last wait.
  void count_overload_in(std::atomic<int>& into);

  [[nodiscard]] std::uint64_t limit_bytes() const;
  /// Whether a write has to call `await_turn`, if its log would then have that many unsynced bytes.
  [[nodiscard]] bool must_wait(std::uint64_t log_bytes) const;
  /// Whether writers have been reaching the limit for longer than a burst does, which raises it.
  [[nodiscard]] bool is_overload_lasting() const;
  /// Whether a burst is approaching the limit. The running sync should then end soon, since that may raise it.
  [[nodiscard]] bool needs_measurement() const;
  /// Append without suspending after it, or the next writer takes the same room. `gives_up` is asked twice a second,
  /// and false is returned if it has ended the wait.
  [[nodiscard]] rt::task<bool> await_turn(std::function<bool()> gives_up = {});

  /// One log's unsynced bytes have changed.
  void update_log(std::uint64_t bytes_before, std::uint64_t bytes_now);
  /// A round has synced `bytes`, the oldest of which were taken at `since`. Writers are resumed inside the call.
  void end_round(std::uint64_t bytes, rt::time_point since);
  /// Ends all waits for good, because the directory has failed. Writers are resumed inside the call.
  void lift();

 private:
  struct waiter;

  /// The directory's synced bytes at some time.
  struct progress {
    rt::time_point at{};
    std::uint64_t synced_bytes = 0;
  };

  [[nodiscard]] std::uint64_t directory_limit_bytes() const;
  [[nodiscard]] bool is_reached() const;
  void admit_waiters();
  void set_overloaded(bool is_overloaded);

  rt::world& world_;
  const rt::duration backlog_time_;
  const std::uint64_t floor_bytes_;
  std::uint64_t counted_bytes_ = 0;
  /// The best limits that the rounds of this period and the last one have earned. A period lasts `backlog_time_`.
  std::uint64_t earned_bytes_ = 0;
  std::uint64_t earned_before_bytes_ = 0;
  progress period_start_;
  progress previous_period_start_;

  std::list<waiter*> waiters_;
  bool is_lifted_ = false;
  bool is_overloaded_ = false;
  rt::time_point first_reached_{};
  rt::time_point last_reached_{};
  directory_load unshared_load_;
  directory_load* load_ = &unshared_load_;
  std::atomic<int>* overloads_ = nullptr;
};

}  // namespace moldau::storage
