#pragma once

#include <cstddef>
#include <cstdint>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::rt {

/// Optional calls of a `file` that write past the page cache where the file system can, and through it otherwise. They
/// may block. Positions, sizes and addresses are multiples of `alignment_bytes`.
class direct_writes {
 public:
  static constexpr std::size_t alignment_bytes = 4096;

  /// Whether the file system lies in memory, where a sync costs nothing.
  [[nodiscard]] virtual bool is_in_memory() = 0;
  /// Call it before the first write. Afterwards, all reads and writes of this file must be aligned.
  virtual void bypass_cache() = 0;
  /// Returns when these bytes are durable. Other writes to the file may not be.
  [[nodiscard]] virtual result<void> write_durably(std::uint64_t position, bytes_view bytes) = 0;

 protected:
  ~direct_writes() = default;
};

}  // namespace moldau::rt
