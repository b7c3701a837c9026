#include "server/storage/backlog_window.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace moldau::storage {
namespace {

/// The disk may have become slower during a pause of this length, so the window starts small again.
constexpr auto window_lifetime = std::chrono::seconds(2);

}  // namespace

std::uint64_t backlog_window::size_bytes() {
  const std::scoped_lock lock(mutex_);
  return size_bytes_;
}

void backlog_window::note_sync(rt::duration took) {
  const std::scoped_lock lock(mutex_);
  quickest_sync_ = std::min(quickest_sync_, took);
}

bool backlog_window::queue(waiter one) {
  const std::scoped_lock lock(mutex_);
  if (used_bytes_ == 0 && one.home->now() - resized_at_ > window_lifetime) size_bytes_ = bytes_min;
  if (!waiting_.empty() || !has_room(one.bytes)) {
    waiting_.push_back(one);
    return true;
  }
  used_bytes_ += one.bytes;
  return false;
}

void backlog_window::leave(std::uint64_t bytes) {
  const std::scoped_lock lock(mutex_);
  MOLDAU_ASSERT(used_bytes_ >= bytes);
  used_bytes_ -= bytes;
  for (; !waiting_.empty() && has_room(waiting_.front().bytes); waiting_.pop_front()) {
    used_bytes_ += waiting_.front().bytes;
    waiting_.front().home->post([caller = waiting_.front().caller] { caller.resume(); });
  }
}

std::uint64_t backlog_window::used_bytes() {
  const std::scoped_lock lock(mutex_);
  return used_bytes_;
}

void backlog_window::resize(std::uint64_t queued_bytes, rt::time_point since, rt::time_point now) {
  const std::scoped_lock lock(mutex_);
  const std::chrono::duration<double> allowed = queue_time_max + quickest_sync_;
  const double factor = allowed / std::max(std::chrono::duration<double>(now - since), allowed / 4);
  const auto earned = static_cast<std::uint64_t>(static_cast<double>(queued_bytes) * factor);
  // A quick write with room to spare doesn't show that the window is too large.
  size_bytes_ = std::max({earned, bytes_min, factor >= 1 ? size_bytes_ : 0});
  resized_at_ = now;
}

}  // namespace moldau::storage
