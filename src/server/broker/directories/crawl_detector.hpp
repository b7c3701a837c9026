#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "core/base/assert.hpp"

namespace moldau::broker {

/// Notices a disk that keeps its writers waiting, although it writes very little. An overloaded disk writes much.
///
/// A crawling disk loses its load, and then shows nothing any more. So only a probe can end that state.
class crawl_detector {
 public:
  /// Less than this in a second is very little. A probe must write it in a second.
  static constexpr std::uint64_t bytes_per_s_min = 2U << 20U;

  /// Call it once a second: whether a long sync is running, and the bytes that were synced so far.
  void check(bool is_waiting, std::uint64_t synced_bytes) {
    checks_.push_back({.is_waiting = is_waiting, .synced_bytes = synced_bytes});
    if (checks_.size() > window_checks) checks_.pop_front();
    idle_checks_ = is_waiting || is_probing_ ? 0 : idle_checks_ + 1;
    const auto waiting = static_cast<std::size_t>(std::ranges::count(checks_, true, &sample::is_waiting));
    if (waiting < waiting_checks_min) return;
    const sample& first = *std::ranges::find(checks_, true, &sample::is_waiting);
    is_crawling_ = is_crawling_ || synced_bytes - first.synced_bytes < waiting * bytes_per_s_min;
  }
  [[nodiscard]] bool is_crawling() const { return is_crawling_; }

  /// True if the caller is to probe the disk now, and then call `end_probe`.
  [[nodiscard]] bool begin_probe() {
    if (!is_crawling_ || idle_checks_ < idle_checks_before_probe) return false;
    idle_checks_ = 0;
    is_probing_ = true;
    return true;
  }
  void end_probe(bool was_quick) {
    MOLDAU_ASSERT(is_probing_ && is_crawling_);
    is_probing_ = false;
    is_crawling_ = !was_quick;
    if (was_quick) checks_.clear();
  }

 private:
  static constexpr std::size_t window_checks = 25;
  static constexpr std::size_t waiting_checks_min = 20;
  static constexpr std::size_t idle_checks_before_probe = 5;

  struct sample {
    bool is_waiting = false;
    std::uint64_t synced_bytes = 0;
  };

  std::deque<sample> checks_;
  std::size_t idle_checks_ = 0;
  bool is_crawling_ = false;
  bool is_probing_ = false;
};

}  // namespace moldau::broker
