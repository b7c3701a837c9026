#include "core/real_world/file_call_tracker.hpp"

#include <cerrno>
#include <functional>
#include <string>
#include <thread>

namespace moldau::real_world {

file_call_tracker::call::call(file_call_tracker* tracker, std::string_view operation, std::string_view path)
    : operation_(operation), path_(path) {
  if (tracker == nullptr) return;
  const std::size_t index = std::hash<std::thread::id>{}(std::this_thread::get_id()) % stripe_count;
  stripe_ = &tracker->stripes_[index];
  const std::lock_guard lock(stripe_->mutex);
  id_ = ++stripe_->started * stripe_count + index;
  stripe_->calls.push_back(this);
}

file_call_tracker::call::~call() {
  if (stripe_ == nullptr) return;
  const int call_errno = errno;
  {
    const std::lock_guard lock(stripe_->mutex);
    std::erase(stripe_->calls, this);
  }
  errno = call_errno;
}

std::vector<rt::pending_file_call> file_call_tracker::pending() {
  std::vector<rt::pending_file_call> out;
  for (stripe& one : stripes_) {
    const std::lock_guard lock(one.mutex);
    for (const call* listed : one.calls) {
      out.push_back({.id = listed->id_, .operation = listed->operation_, .path = std::string(listed->path_)});
    }
  }
  return out;
}

}  // namespace moldau::real_world
