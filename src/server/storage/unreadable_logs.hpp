#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>

#include "core/rt/world.hpp"

namespace moldau::storage {

/// The logs of one directory whose reads have lately failed. One or two have bad sectors; more mean a failing disk.
/// Thread safe.
class unreadable_logs {
 public:
  static constexpr std::size_t count_max = 2;
  static constexpr auto memory = std::chrono::hours(1);

  /// Returns how many there are now, or 0 if this one was already among them.
  [[nodiscard]] std::size_t add(const std::string& folder, rt::time_point now) {
    const std::lock_guard lock(mutex_);
    std::erase_if(added_at_, [&](const auto& one) { return now - one.second >= memory; });
    return added_at_.emplace(folder, now).second ? added_at_.size() : 0;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, rt::time_point> added_at_;
};

}  // namespace moldau::storage
