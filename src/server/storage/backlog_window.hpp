#pragma once

#include <chrono>
#include <coroutine>
#include <cstdint>
#include <deque>
#include <mutex>
#include <utility>

#include "core/rt/world.hpp"

namespace moldau::storage {

/// Limits the unsynced bytes of the replicas that are catching up on one disk, so that in-sync replicas never queue
/// behind much of a backlog.
///
/// The window holds what the disk syncs in `queue_time_max` more than its quickest sync takes. One write is always
/// allowed, whatever its size, and writes enter in the order of their arrival.
///
/// One for all cores. Thread safe; outlives its callers.
class backlog_window {
 public:
  static constexpr rt::duration queue_time_max = std::chrono::milliseconds(50);
  static constexpr std::uint64_t bytes_min = 256U << 10U;

  /// A write's room in the window. Keep it until the write is synced.
  class place {
   public:
    place(backlog_window& in, rt::world& home, std::uint64_t bytes)
        : in_(&in), home_(&home), bytes_(bytes), queued_bytes_(in.used_bytes()), since_(home.now()) {}
    place(place&& other) noexcept
        : in_(std::exchange(other.in_, nullptr)),
          home_(other.home_),
          bytes_(other.bytes_),
          queued_bytes_(other.queued_bytes_),
          since_(other.since_) {}
    place(const place&) = delete;
    place& operator=(place&&) = delete;
    place& operator=(const place&) = delete;
    ~place() {
      if (in_ != nullptr) in_->leave(bytes_);
    }

    /// The write is synced. Its duration sets the window's size.
    void note_synced() { in_->resize(queued_bytes_, since_, home_->now()); }

   private:
    backlog_window* in_;
    rt::world* home_;
    std::uint64_t bytes_;
    /// Its own and those of the writes before it.
    std::uint64_t queued_bytes_;
    rt::time_point since_;
  };

  struct awaiter {
    backlog_window* window = nullptr;
    rt::world* home = nullptr;
    std::uint64_t bytes = 0;

    [[nodiscard]] static bool await_ready() noexcept { return false; }
    [[nodiscard]] bool await_suspend(std::coroutine_handle<> caller) const {
      return window->queue({.home = home, .bytes = bytes, .caller = caller});
    }
    [[nodiscard]] place await_resume() const { return {*window, *home, bytes}; }
  };

  /// `auto held = co_await window.enter(world, bytes);` with the caller's own world.
  [[nodiscard]] awaiter enter(rt::world& home, std::uint64_t bytes) { return {this, &home, bytes}; }
  [[nodiscard]] std::uint64_t size_bytes();
  /// Call after each sync of the disk.
  void note_sync(rt::duration took);

 private:
  struct waiter {
    rt::world* home = nullptr;
    std::uint64_t bytes = 0;
    std::coroutine_handle<> caller;
  };

  /// False if the write may begin at once.
  bool queue(waiter one);
  void leave(std::uint64_t bytes);
  [[nodiscard]] std::uint64_t used_bytes();
  void resize(std::uint64_t queued_bytes, rt::time_point since, rt::time_point now);
  [[nodiscard]] bool has_room(std::uint64_t bytes) const {
    return used_bytes_ == 0 || used_bytes_ + bytes <= size_bytes_;
  }

  std::mutex mutex_;
  std::deque<waiter> waiting_;
  std::uint64_t size_bytes_ = bytes_min;
  std::uint64_t used_bytes_ = 0;
  rt::time_point resized_at_;
  rt::duration quickest_sync_ = std::chrono::seconds(1);
};

}  // namespace moldau::storage
