#pragma once

#include <cstdint>

namespace moldau::rt {

/// Optional calls of a `file` that advise the page cache. They change neither its bytes nor what is durable, and may
/// block.
class cache_hints {
 public:
  /// Starts to write the range to the disk, so that the syncs of several files overlap. The sync reports any error.
  virtual void start_writeback(std::uint64_t position, std::uint64_t size) = 0;
  /// Frees the cached pages of a range that was synced.
  virtual void evict(std::uint64_t position, std::uint64_t size) = 0;

 protected:
  ~cache_hints() = default;
};

}  // namespace moldau::rt
