#pragma once

#include <cstddef>

namespace moldau::bytes {

/// Small blocks that are taken and given back again and again (coroutine frames, decompressors), so that a steady
/// stream of them asks the allocator for nothing. One list of each size a thread; a block may be given back on another
/// thread than it was taken on.
///
/// With the address sanitizer every block is the allocator's own, so that it sees what is used too late.
class block_pool {
 public:
  [[nodiscard]] static void* take(std::size_t size);
  static void give(void* block, std::size_t size) noexcept;
};

/// What has this base is allocated in the pool; a coroutine whose promise has it, with its frame.
struct pooled {
  [[nodiscard]] static void* operator new(std::size_t size) { return block_pool::take(size); }
  static void operator delete(void* block, std::size_t size) { block_pool::give(block, size); }
};

}  // namespace moldau::bytes
