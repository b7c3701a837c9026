#include "server/storage/recovery/batch_pieces.hpp"

#include <algorithm>
#include <array>
#include <cstddef>

#include "core/bytes/crc32c.hpp"
#include "core/bytes/endian.hpp"
#include "core/wire/record_batch.hpp"
#include "moldau/core/bytes.hpp"
#include "server/storage/offset_index.hpp"

namespace moldau::storage {
namespace {

constexpr std::uint64_t piece_bytes_max = 256U << 10U;

/// Calls `visit` with the position and the bytes of each piece of the range.
template <typename Visit>
result<void> for_each_piece(rt::file& segment, std::uint64_t from, std::uint64_t to, Visit visit) {
  shared_bytes buffer = shared_bytes::allocate(std::min(piece_bytes_max, to - from));
  for (std::uint64_t at = from; at < to; at += piece_bytes_max) {
    const mutable_bytes piece = buffer.writable().first(std::min(piece_bytes_max, to - at));
    MOLDAU_TRY(read_exactly(segment, access::blocking, at, piece));
    MOLDAU_TRY(visit(at, bytes_view(piece)));
  }
  return {};
}

}  // namespace

result<std::uint32_t> checksum_difference(rt::file& segment, std::uint64_t position, std::uint64_t size_bytes) {
  std::array<std::byte, sizeof(std::uint32_t)> stored{};
  MOLDAU_TRY(read_exactly(segment, access::blocking, position + wire::batch_layout::crc, stored));
  std::uint32_t computed = 0;
  const auto add = [&](std::uint64_t, bytes_view piece) -> result<void> {
    computed = bytes::crc32c(piece, computed);
    return {};
  };
  MOLDAU_TRY(for_each_piece(segment, position + wire::batch_layout::attributes, position + size_bytes, add));
  return bytes::load_be<std::uint32_t>(stored.data()) ^ computed;
}

result<bool> has_valid_checksum(rt::file& segment, std::uint64_t position, std::uint64_t size_bytes) {
  shared_bytes front = shared_bytes::allocate(std::min(piece_bytes_max, size_bytes));
  MOLDAU_TRY(read_exactly(segment, access::blocking, position, front.writable()));
  if (front.size() < size_bytes && !wire::batch_view(front).is_legacy()) {
    MOLDAU_TRY_ASSIGN(const std::uint32_t difference, checksum_difference(segment, position, size_bytes));
    return difference == 0;
  }
  // Messages of the old formats have another checksum, and are read whole.
  if (front.size() < size_bytes) {
    front = shared_bytes::allocate(size_bytes);
    MOLDAU_TRY(read_exactly(segment, access::blocking, position, front.writable()));
  }
  return wire::batch_view(front).is_crc_ok();
}

result<void> rewrite_batch(rt::file& segment, std::uint64_t position, std::uint64_t size_bytes) {
  return for_each_piece(segment, position, position + size_bytes,
                        [&](std::uint64_t at, bytes_view piece) { return segment.write_at(at, piece); });
}

}  // namespace moldau::storage
