#pragma once

#include <algorithm>
#include <cstdint>

#include "core/base/assert.hpp"

namespace moldau::http {

/// One connection's part of a server's sum of buffered bytes.
class memory_share {
 public:
  /// This much of a share doesn't count, so probes and other small requests are served while the limit is reached.
  static constexpr std::uint64_t uncounted_bytes = 8 * 1024;

  memory_share(std::uint64_t& total_bytes, std::uint64_t limit_bytes) : total_(total_bytes), limit_(limit_bytes) {}
  memory_share(const memory_share&) = delete;
  memory_share& operator=(const memory_share&) = delete;
  ~memory_share() { resize(0); }

  /// Returns false, and changes nothing, if growing would exceed the limit while other shares hold memory.
  [[nodiscard]] bool try_resize(std::uint64_t size_bytes) {
    const std::uint64_t others = total_ - counted(size_);
    if (counted(size_bytes) > counted(size_) && others > 0 && others + counted(size_bytes) > limit_) return false;
    resize(size_bytes);
    return true;
  }
  void resize(std::uint64_t size_bytes) {
    MOLDAU_ASSERT(total_ >= counted(size_));
    total_ = total_ - counted(size_) + counted(size_bytes);
    size_ = size_bytes;
  }
  [[nodiscard]] std::uint64_t size_bytes() const { return size_; }

 private:
  static std::uint64_t counted(std::uint64_t size_bytes) { return size_bytes - std::min(size_bytes, uncounted_bytes); }

  std::uint64_t& total_;
  std::uint64_t limit_;
  std::uint64_t size_ = 0;
};

}  // namespace moldau::http
