#pragma once

#include <atomic>

namespace moldau::wire {

/// Any thread calls it before it decompresses a batch; it may be null. A program whose free memory changes uses it to
/// keep `decompressed_bytes_max` current.
inline std::atomic<void (*)()> refresh_decompression_limit{nullptr};

}  // namespace moldau::wire
