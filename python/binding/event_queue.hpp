#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace moldau::python {

/// A log line, a change of state or the progress of a restore.
struct engine_event {
  const char* kind = "";
  std::vector<std::string> texts;
  std::vector<std::int64_t> numbers;
};

/// Carries events from the engine's threads to a Python thread, so that the engine never waits for the GIL or for a
/// slow log handler.
class event_queue {
 public:
  void push(engine_event event) {
    const std::lock_guard held(mutex_);
    events_.push_back(std::move(event));
    changed_.notify_one();
  }

  /// Drops the event if Python has fallen far behind; an event "dropped" then gives the count.
  void push_or_drop(engine_event event) {
    constexpr std::size_t events_max = 10'000;
    const std::lock_guard held(mutex_);
    if (events_.size() >= events_max) {
      ++dropped_;
      return;
    }
    events_.push_back(std::move(event));
    changed_.notify_one();
  }

  void close() {
    const std::lock_guard held(mutex_);
    is_closed_ = true;
    changed_.notify_one();
  }

  /// Waits for an event. Nothing once the queue is closed and empty.
  std::optional<engine_event> pop() {
    std::unique_lock held(mutex_);
    if (dropped_ > 0) return engine_event{.kind = "dropped", .texts = {}, .numbers = {std::exchange(dropped_, 0)}};
    changed_.wait(held, [this] { return is_closed_ || !events_.empty(); });
    if (events_.empty()) return std::nullopt;
    engine_event out = std::move(events_.front());
    events_.pop_front();
    return out;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<engine_event> events_;
  std::int64_t dropped_ = 0;
  bool is_closed_ = false;
};

}  // namespace moldau::python
