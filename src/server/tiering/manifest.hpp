#pragma once

#include <cstdint>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/storage/txn_index.hpp"

namespace moldau::tiering {

/// A chunk ends with the first batch that makes it this large.
inline constexpr std::uint32_t chunk_bytes = 2U << 20U;

/// Whole batches of a remote segment: the unit of downloads, checksums and the cache.
struct chunk {
  std::uint32_t position = 0;
  std::uint32_t size_bytes = 0;
  offset end{0};
  std::int64_t max_timestamp_ms = -1;
  /// A batch's own checksum doesn't cover its offset, length and epoch.
  std::uint32_t crc = 0;

  friend bool operator==(const chunk&, const chunk&) = default;
};

/// The object that describes a remote segment's other objects. The metadata has its size and checksum.
struct manifest {
  std::vector<chunk> chunks;
  std::vector<storage::aborted_entry> aborted;
  std::uint32_t producers_bytes = 0;
  std::uint32_t producers_crc = 0;

  [[nodiscard]] shared_bytes encode() const;
  /// Errors: `corrupt_message` unless these are the bytes that `of` describes.
  [[nodiscard]] static result<manifest> decode(bytes_view content, const metadata::remote_segment& of);
  /// For a segment that the metadata doesn't describe, so no checksum is compared. Errors: `corrupt_message`.
  [[nodiscard]] static result<manifest> parse(bytes_view content, offset base);
  /// Of the segment's batches.
  [[nodiscard]] std::uint32_t size_bytes() const {
    return chunks.empty() ? 0 : chunks.back().position + chunks.back().size_bytes;
  }
  friend bool operator==(const manifest&, const manifest&) = default;
};

}  // namespace moldau::tiering
