#pragma once

#include <algorithm>
#include <cstdint>

namespace moldau::storage {

/// Producers are refused when a file system has fewer free inodes than this: checkpoints and the metadata need some.
[[nodiscard]] constexpr std::uint64_t inode_reserve(std::uint64_t total_inodes) {
  return std::min<std::uint64_t>(total_inodes / 16, 1024);
}

/// The free inodes that a directory needs to create `new_logs`, which are among its `logs`. A log makes about half of
/// its files at once, and the others with its first write or at a stop.
[[nodiscard]] constexpr std::uint64_t inodes_for_new_logs(std::uint64_t total_inodes, std::uint64_t logs,
                                                          std::uint64_t new_logs) {
  constexpr std::uint64_t half_of_a_log = 6;
  return inode_reserve(total_inodes) + (logs + new_logs) * half_of_a_log;
}

}  // namespace moldau::storage
