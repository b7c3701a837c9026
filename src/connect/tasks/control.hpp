#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "core/base/log.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connect {

/// What the worker wants of a task, or a connector, that runs on a thread of its own. Any thread.
class control {
 public:
  enum class wish : unsigned char { run, pause, stop };

  void ask_for(wish what) {
    const std::lock_guard held(mutex_);
    if (wish_ == wish::stop) return;
    wish_ = what;
    changed_.notify_all();
  }
  [[nodiscard]] wish wanted() const { return wish_; }
  [[nodiscard]] bool is_stopping() const { return wish_ == wish::stop; }

  /// Sleeps for that long, or until it shall stop; false then.
  [[nodiscard]] bool wait_ms(std::int64_t time_ms) {
    std::unique_lock held(mutex_);
    // Bounded, as the condition's clock is.
    constexpr std::int64_t longest_ms = 1000LL * 3600 * 24 * 365;
    changed_.wait_for(held, std::chrono::milliseconds(std::clamp<std::int64_t>(time_ms, 0, longest_ms)),
                      [this] { return is_stopping(); });
    return !is_stopping();
  }
  /// Returns once it isn't to pause any more.
  void wait_while_paused() {
    std::unique_lock held(mutex_);
    changed_.wait(held, [this] { return wish_ != wish::pause; });
  }

  /// The next time that it can, the task commits.
  std::atomic<bool> commit_is_due = false;
  /// Set before the stop of a task whose connector has been deleted.
  std::atomic<bool> is_deleted = false;

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<wish> wish_ = wish::run;
};

/// Writes what a plug-in says to the worker's log, with its name in front.
inline void log_for(const base::logger& log, std::string_view who, severity how, std::string_view line) {
  switch (how) {
    case severity::debug:
      return log.debug("[{}] {}", who, line);
    case severity::info:
      return log.info("[{}] {}", who, line);
    case severity::warning:
      return log.warn("[{}] {}", who, line);
    case severity::error:
      return log.error("[{}] {}", who, line);
  }
}

}  // namespace moldau::connect
