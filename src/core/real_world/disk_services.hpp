#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>

#include "core/real_world/file_call_tracker.hpp"
#include "core/real_world/worker_pool.hpp"

namespace moldau::real_world {

/// The state behind `rt::host_disks`, which the cores of a host share. Thread safe.
class disk_services {
 public:
  /// `shared` is the host's pool, and the model for the groups.
  explicit disk_services(const worker_pool& shared) : shared_(shared) {}

  [[nodiscard]] worker_pool& add_worker_group() {
    const std::lock_guard lock(mutex_);
    return groups_.emplace_back(shared_.bound(), shared_.may_borrow(), &shared_);
  }
  void stop_worker_groups() {
    // Joined without the lock: a worker that has borrowed a core may still be adding a group.
    for (std::size_t index = 0; worker_pool* const group = find_group(index); ++index) group->stop();
  }
  /// Shared, because open files may outlive the host.
  [[nodiscard]] const std::shared_ptr<file_call_tracker>& tracker() const { return tracker_; }

 private:
  [[nodiscard]] worker_pool* find_group(std::size_t index) {
    const std::lock_guard lock(mutex_);
    return index < groups_.size() ? &groups_[index] : nullptr;
  }

  const worker_pool& shared_;
  const std::shared_ptr<file_call_tracker> tracker_ = std::make_shared<file_call_tracker>();
  std::mutex mutex_;
  std::deque<worker_pool> groups_;
};

}  // namespace moldau::real_world
