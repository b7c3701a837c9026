#pragma once

// Work on one batch of a segment's file in pieces, so that recovery's memory doesn't grow with the batches' size. The
// batch lies at `position`, and its `size_bytes` are within the file. All functions block.

#include <cstdint>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

/// The stored checksum of a batch of magic 2, XOR the one that its bytes have: 0 for a whole batch.
[[nodiscard]] result<std::uint32_t> checksum_difference(rt::file& segment, std::uint64_t position,
                                                        std::uint64_t size_bytes);
/// For any magic. The batch's own length field isn't used.
[[nodiscard]] result<bool> has_valid_checksum(rt::file& segment, std::uint64_t position, std::uint64_t size_bytes);
/// Writes the same bytes again, so that the next sync covers them.
[[nodiscard]] result<void> rewrite_batch(rt::file& segment, std::uint64_t position, std::uint64_t size_bytes);

}  // namespace moldau::storage
