#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace moldau::streams {

/// A Bloom filter of 32-bit hashes, with a fixed size. All bits of a hash lie in one cache line. When it is full, it
/// wrongly contains about one hash in a hundred.
class bloom_filter {
 public:
  /// The memory of a filter for so many hashes.
  [[nodiscard]] static constexpr std::size_t bytes_for(std::size_t hashes) {
    return (hashes / hashes_per_block + 1) * sizeof(block);
  }

  explicit bloom_filter(std::size_t size_bytes) : blocks_(std::max<std::size_t>(size_bytes / sizeof(block), 1)) {}

  void add(std::uint32_t hash) {
    std::uint64_t bits = bits_of(hash);
    for (std::uint64_t& word : blocks_[block_of(hash)].words) {
      word |= std::uint64_t{1} << (bits & 63U);
      bits >>= 6U;
    }
    ++size_;
  }

  [[nodiscard]] bool may_contain(std::uint32_t hash) const {
    std::uint64_t bits = bits_of(hash);
    std::uint64_t found = 1;
    // Without branches, the cache misses of several filters overlap.
    for (const std::uint64_t word : blocks_[block_of(hash)].words) {
      found &= word >> (bits & 63U);
      bits >>= 6U;
    }
    return found != 0;
  }

  void prefetch(std::uint32_t hash) const { __builtin_prefetch(&blocks_[block_of(hash)]); }

  [[nodiscard]] bool is_full() const { return size_ >= blocks_.size() * hashes_per_block; }
  [[nodiscard]] std::size_t memory_bytes() const { return blocks_.size() * sizeof(block); }

 private:
  /// A hash sets one bit in each word.
  struct alignas(64) block {
    std::array<std::uint64_t, 8> words = {};
  };
  static constexpr std::size_t hashes_per_block = 50;

  [[nodiscard]] std::size_t block_of(std::uint32_t hash) const {
    const std::uint32_t mixed = hash * 0x9e37'79b1U;
    return (std::uint64_t{mixed} * blocks_.size()) >> 32U;
  }
  /// 48 bits.
  [[nodiscard]] static std::uint64_t bits_of(std::uint32_t hash) {
    const std::uint64_t mixed = hash * 0xbf58'476d'1ce4'e5b9U;
    return ((mixed ^ (mixed >> 32U)) * 0x94d0'49bb'1331'11ebU) >> 16U;
  }

  std::vector<block> blocks_;
  std::size_t size_ = 0;
};

}  // namespace moldau::streams
