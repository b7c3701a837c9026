#pragma once

#include <cstddef>
#include <vector>

#include "core/wire/compression.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::wire {

/// Compresses one payload piece by piece, into a single frame as `compress` writes it. Nothing else may compress with
/// the context until the last piece is written. Not thread safe.
class piece_compressor {
 public:
  /// `total_bytes` is the exact sum of the pieces. A zstd frame states it, and readers size their buffers by it.
  piece_compressor(codec type, std::size_t total_bytes, codec_context& context)
      : how_(compression::of(type)), total_bytes_(total_bytes), context_(context) {}

  /// Appends the output that is ready to `out`; the last piece completes it. Errors: as `compress`.
  [[nodiscard]] result<void> write(bytes_view piece, std::vector<std::byte>& out);

 private:
  compression how_;
  std::size_t total_bytes_;
  std::size_t taken_bytes_ = 0;
  codec_context& context_;
};

}  // namespace moldau::wire
