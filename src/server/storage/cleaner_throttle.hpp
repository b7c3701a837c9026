#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <exception>
#include <optional>
#include <type_traits>
#include <utility>

#include "core/rt/world.hpp"
#include "server/storage/disk_scheduler.hpp"

namespace moldau::storage {

/// Work that blocks, in pieces, so that its worker is free for others while the cleaner rests: a coroutine that says by
/// `co_yield` how many bytes it has read and written, and stops there once a piece is done. It waits for nothing else.
/// What it is given by reference must outlive it.
template <typename T>
class [[nodiscard]] cleaner_job {
 public:
  struct promise_type {
    struct pause {
      bool is_due;
      [[nodiscard]] bool await_ready() const noexcept { return !is_due; }
      void await_suspend(std::coroutine_handle<> /*job*/) const noexcept {}
      void await_resume() const noexcept {}
    };

    std::uint64_t moved_bytes = 0;
    std::optional<T> value;
    std::exception_ptr failure;

    cleaner_job get_return_object() noexcept {
      return cleaner_job(std::coroutine_handle<promise_type>::from_promise(*this));
    }
    std::suspend_always initial_suspend() const noexcept { return {}; }
    std::suspend_always final_suspend() const noexcept { return {}; }
    void unhandled_exception() noexcept { failure = std::current_exception(); }
    template <typename U>
      requires std::is_convertible_v<U&&, T>
    void return_value(U&& v) {
      value.emplace(std::forward<U>(v));
    }
    pause yield_value(std::uint64_t bytes) noexcept {
      moved_bytes += bytes;
      return {.is_due = moved_bytes >= piece_bytes};
    }
  };

  cleaner_job(cleaner_job&& other) noexcept : frame_(std::exchange(other.frame_, nullptr)) {}
  cleaner_job& operator=(cleaner_job&&) = delete;
  cleaner_job(const cleaner_job&) = delete;
  cleaner_job& operator=(const cleaner_job&) = delete;
  ~cleaner_job() {
    if (frame_) frame_.destroy();
  }

  /// Does the next piece, on any thread. False once all is done. Blocks.
  bool go_on() {
    frame_.resume();
    return !frame_.done();
  }
  /// What has been read and written since the last call.
  [[nodiscard]] std::uint64_t take_moved_bytes() { return std::exchange(frame_.promise().moved_bytes, 0); }
  /// Once all is done.
  [[nodiscard]] T take() {
    if (frame_.promise().failure) std::rethrow_exception(frame_.promise().failure);
    return *std::move(frame_.promise().value);
  }

 private:
  static constexpr std::uint64_t piece_bytes = 1U << 20U;

  explicit cleaner_job(std::coroutine_handle<promise_type> frame) : frame_(frame) {}

  std::coroutine_handle<promise_type> frame_;
};

/// Runs the jobs of one compaction as background jobs and rests in between, so that they read and write no more in a
/// second than `bytes_per_s_max` says, which may change meanwhile. Nothing is rested for any more once `ended` is true.
class cleaner_throttle {
 public:
  cleaner_throttle(rt::world& world, disk_scheduler* scheduler, const double& bytes_per_s_max,
                   const std::atomic<bool>& ended)
      : world_(world), scheduler_(scheduler), bytes_per_s_max_(bytes_per_s_max), ended_(ended), seen_(world.now()) {}

  template <typename T>
  rt::task<T> run(cleaner_job<T> job) {
    bool more = true;
    while (more) {
      co_await run_background_job(scheduler_, world_, [&] { more = job.go_on(); });
      ahead_bytes_ += static_cast<double>(job.take_moved_bytes());
      co_await rest();
    }
    co_return job.take();
  }

 private:
  using seconds = std::chrono::duration<double>;
  /// How long a change goes unnoticed.
  static constexpr seconds look_again{0.3};

  rt::task<void> rest() {
    while (true) {
      const rt::time_point now = world_.now();
      const seconds passed = now - std::exchange(seen_, now);
      ahead_bytes_ = std::max(0.0, ahead_bytes_ - passed.count() * bytes_per_s_max_);
      if (ahead_bytes_ <= 0 || ended_.load(std::memory_order_relaxed)) co_return;
      co_await world_.sleep_for(
          std::chrono::ceil<rt::duration>(std::min(look_again, seconds(ahead_bytes_ / bytes_per_s_max_))));
    }
  }

  rt::world& world_;
  disk_scheduler* scheduler_;
  const double& bytes_per_s_max_;
  const std::atomic<bool>& ended_;
  rt::time_point seen_;
  /// What was moved too soon.
  double ahead_bytes_ = 0;
};

}  // namespace moldau::storage
