#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "server/tiering/manifest.hpp"

namespace moldau::tiering {

/// A store spends much more time for each byte on smaller ranges, and charges for each request.
inline constexpr std::size_t chunks_per_request = 4;

/// Of adjacent chunks.
[[nodiscard]] inline std::uint64_t size_bytes_of(std::span<const chunk> chunks) {
  return chunks.empty() ? 0
                        : std::uint64_t{chunks.back().position} + chunks.back().size_bytes - chunks.front().position;
}

/// Splits a downloaded range into its chunks, and computes their checksums while the bytes are in the processor's
/// cache. Each chunk has its own buffer, so evicting one frees its memory.
///
/// `receive` runs on the store's thread. Call the other functions only after the request has succeeded.
class chunk_receiver {
 public:
  enum class mode : std::uint8_t { keep, check_only };

  /// The chunks must be adjacent.
  chunk_receiver(std::span<const chunk> wanted, mode how);

  /// As `object_store::request::receive`.
  void receive(std::uint64_t position, bytes_view piece);

  [[nodiscard]] bool is_intact(std::size_t index) const;
  /// The bytes of an intact chunk; empty with `check_only`.
  [[nodiscard]] shared_bytes take(std::size_t index);

 private:
  struct slot {
    chunk expected;
    shared_bytes batches = {};
    std::uint32_t received_bytes = 0;
    std::uint32_t crc = 0;
  };

  std::vector<slot> slots_;
  std::uint64_t next_position_ = 0;
};

}  // namespace moldau::tiering
