#include "core/bytes/frame_pooling.hpp"

#include <atomic>

namespace moldau::bytes {
namespace {

std::atomic<bool>& frame_pooling() {
  static constinit std::atomic<bool> is_enabled{true};
  return is_enabled;
}

}  // namespace

bool is_frame_pooling_enabled() {
  return frame_pooling().load(std::memory_order_relaxed);
}

void disable_frame_pooling() {
  frame_pooling().store(false, std::memory_order_relaxed);
}

}  // namespace moldau::bytes
