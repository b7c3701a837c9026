#pragma once

#include <algorithm>
#include <cstdint>

namespace moldau::storage {

/// Producers are refused when a file system has fewer free inodes than this: checkpoints and the metadata need some.
[[nodiscard]] constexpr std::uint64_t inode_reserve(std::uint64_t total_inodes) {
  return std::min<std::uint64_t>(total_inodes / 16, 1024);
}

/// How many more segments a file system has inodes for. They may use half of the reserve, because producers are refused
/// only after the next reading.
[[nodiscard]] constexpr std::uint64_t segments_within_inodes(std::uint64_t total_inodes, std::uint64_t free_inodes) {
  // The batches, two indexes and a producer snapshot.
  constexpr std::uint64_t files_of_a_segment = 4;
  return (free_inodes - std::min(free_inodes, inode_reserve(total_inodes) / 2)) / files_of_a_segment;
}

/// The free inodes that a directory needs to create `new_logs`, which are among its `logs`. A log makes about half of
/// its files at once, and the others with its first write or at a stop.
[[nodiscard]] constexpr std::uint64_t inodes_for_new_logs(std::uint64_t total_inodes, std::uint64_t logs,
                                                          std::uint64_t new_logs) {
  constexpr std::uint64_t half_of_a_log = 6;
  return inode_reserve(total_inodes) + (logs + new_logs) * half_of_a_log;
}

}  // namespace moldau::storage
