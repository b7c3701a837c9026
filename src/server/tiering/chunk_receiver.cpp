#include "server/tiering/chunk_receiver.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"

namespace moldau::tiering {

chunk_receiver::chunk_receiver(std::span<const chunk> wanted, mode how) {
  for (const chunk& one : wanted) {
    MOLDAU_ASSERT(slots_.empty() ||
                  slots_.back().expected.position + slots_.back().expected.size_bytes == one.position);
    slots_.push_back({.expected = one});
    if (how == mode::keep) slots_.back().batches = shared_bytes::allocate(one.size_bytes);
  }
}

void chunk_receiver::receive(std::uint64_t position, bytes_view piece) {
  if (position == 0) {
    for (slot& one : slots_) one.received_bytes = one.crc = 0;
    next_position_ = 0;
  }
  MOLDAU_ASSERT(position == next_position_);
  next_position_ += piece.size();
  for (slot& one : slots_) {
    const bytes_view part =
        piece.first(std::min<std::size_t>(piece.size(), one.expected.size_bytes - one.received_bytes));
    if (part.empty()) continue;
    one.crc = bytes::crc32c(part, one.crc);
    if (!one.batches.empty()) std::memcpy(one.batches.writable().data() + one.received_bytes, part.data(), part.size());
    one.received_bytes += static_cast<std::uint32_t>(part.size());
    piece = piece.subspan(part.size());
  }
  MOLDAU_ASSERT(piece.empty());
}

bool chunk_receiver::is_intact(std::size_t index) const {
  const slot& one = slots_.at(index);
  return one.received_bytes == one.expected.size_bytes && one.crc == one.expected.crc;
}

shared_bytes chunk_receiver::take(std::size_t index) {
  MOLDAU_ASSERT(is_intact(index));
  return std::move(slots_[index].batches);
}

}  // namespace moldau::tiering
