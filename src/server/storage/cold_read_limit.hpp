#pragma once

#include <coroutine>
#include <deque>
#include <mutex>
#include <utility>

#include "core/rt/world.hpp"

namespace moldau::storage {

/// Bounds how many workers bring in data that isn't in memory. One such job may read tens of megabytes, and the writes
/// and syncs of all logs wait for the same workers.
///
/// One for all cores, since they share the workers: with a bound for each core, many cores would still take all of
/// them. So there is a lock, which only reads that go to the disk ever take. Thread safe; outlives those who enter.
class cold_read_limit {
 public:
  class place {
   public:
    explicit place(cold_read_limit& held) : held_(&held) {}
    place(place&& other) noexcept : held_(std::exchange(other.held_, nullptr)) {}
    place& operator=(place&&) = delete;
    place(const place&) = delete;
    place& operator=(const place&) = delete;
    ~place() {
      if (held_ != nullptr) held_->leave();
    }

   private:
    cold_read_limit* held_;
  };

  explicit cold_read_limit(unsigned at_once) : free_(at_once) {}
  cold_read_limit(const cold_read_limit&) = delete;
  cold_read_limit& operator=(const cold_read_limit&) = delete;

  /// `const auto held = co_await limit.enter(world);` with the caller's own world: waits for a place, in order of
  /// arrival, which the destructor gives back.
  [[nodiscard]] auto enter(rt::world& home) {
    struct awaiter {
      cold_read_limit& self;
      rt::world& home;
      bool await_ready() const noexcept { return false; }
      bool await_suspend(std::coroutine_handle<> caller) {
        const std::lock_guard lock(self.mutex_);
        if (self.free_ == 0) {
          self.waiting_.push_back({.home = &home, .caller = caller});
          return true;
        }
        --self.free_;
        return false;
      }
      place await_resume() const noexcept { return place(self); }
    };
    return awaiter{*this, home};
  }

 private:
  struct waiter {
    rt::world* home;
    std::coroutine_handle<> caller;
  };

  void leave() {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty()) {
      ++free_;
      return;
    }
    const waiter next = waiting_.front();
    waiting_.pop_front();
    next.home->post([caller = next.caller] { caller.resume(); });
  }

  std::mutex mutex_;
  unsigned free_;
  std::deque<waiter> waiting_;
};

}  // namespace moldau::storage
