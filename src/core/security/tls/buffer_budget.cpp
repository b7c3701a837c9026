#include "core/security/tls/buffer_budget.hpp"

#include <atomic>
#include <utility>

namespace moldau::security::tls {
namespace {

constinit std::atomic<std::size_t> buffer_budget_bytes = std::size_t{10} << 20U;
constinit std::atomic<std::size_t> permitted_bytes = 0;

bool take_buffer_bytes(std::size_t bytes, std::size_t limit_bytes) {
  if (permitted_bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes <= limit_bytes) return true;
  permitted_bytes.fetch_sub(bytes, std::memory_order_relaxed);
  return false;
}

}  // namespace

void set_buffer_budget(std::size_t bytes) {
  buffer_budget_bytes.store(bytes, std::memory_order_relaxed);
}

buffer_permit::buffer_permit(std::size_t large_bytes, std::size_t small_bytes) {
  const std::size_t budget = buffer_budget_bytes.load(std::memory_order_relaxed);
  if (large_bytes > 0 && take_buffer_bytes(large_bytes, budget / 4 * 3)) {
    size_bytes_ = large_bytes;
  } else if (small_bytes > 0 && take_buffer_bytes(small_bytes, budget)) {
    size_bytes_ = small_bytes;
  }
}

buffer_permit::buffer_permit(buffer_permit&& other) noexcept : size_bytes_(std::exchange(other.size_bytes_, 0)) {}

buffer_permit& buffer_permit::operator=(buffer_permit&& other) noexcept {
  std::swap(size_bytes_, other.size_bytes_);
  return *this;
}

buffer_permit::~buffer_permit() {
  if (size_bytes_ > 0) permitted_bytes.fetch_sub(size_bytes_, std::memory_order_relaxed);
}

}  // namespace moldau::security::tls
