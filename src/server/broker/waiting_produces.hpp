#pragma once

#include <atomic>
#include <chrono>
#include <memory>

#include "core/rt/callback_list.hpp"
#include "core/rt/world.hpp"
#include "server/broker/memory_budget.hpp"

namespace moldau::broker {

/// One core's produces that are appended but not acknowledged. While other requests wait for memory, these are asked
/// to release theirs, so that a slow follower or a hung disk delays only the partitions that it holds.
class waiting_produces {
 public:
  /// A produce keeps its memory for at least this long.
  static constexpr auto patience = std::chrono::milliseconds(250);

  waiting_produces(rt::world& world, memory_budget& budget) : world_(world), budget_(budget) {
    budget_.on_wait([this] { arm(); });
  }
  waiting_produces(const waiting_produces&) = delete;
  waiting_produces& operator=(const waiting_produces&) = delete;

  /// `release` is called once, when memory is short.
  void add(rt::callback& release) { releases_.add(release); }

  /// Counts the produces whose batches a stalled disk keeps in memory outside the budget. While there are any, no
  /// stalled disk gets more.
  void count_blocked(int change) { blocked_ += change; }
  [[nodiscard]] bool has_blocked() const { return blocked_ > 0; }

  /// How many of this core's log directories are at their limit of unsynced bytes, or just were. Any core may read it.
  [[nodiscard]] std::atomic<int>& overloaded_disks() { return overloaded_disks_; }

 private:
  void arm() {
    if (timer_ != nullptr) return;
    timer_ = world_.post_at(world_.now() + patience, [this] {
      const auto fired = std::move(timer_);
      if (!budget_.is_short()) return;
      arm();
      releases_.call_all();
    });
  }

  rt::world& world_;
  memory_budget& budget_;
  rt::callback_list releases_;
  std::unique_ptr<rt::timer> timer_;
  int blocked_ = 0;
  std::atomic<int> overloaded_disks_ = 0;
};

}  // namespace moldau::broker
