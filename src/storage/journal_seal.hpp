#pragma once

#include <cstdint>

#include "moldau/core/bytes.hpp"

namespace moldau::storage {

inline constexpr std::uint64_t journal_lane_bytes_min = 64U << 10U;
/// A record's header has 36 bits for a position in its lane.
inline constexpr std::uint64_t journal_lane_bytes_max = std::uint64_t{32} << 30U;

/// Ties a record to its lane, so that a replay notices forged headers and a truncated file.
struct journal_seal {
  /// Random and below 2^62. A client can't guess it, so its bytes from an earlier lap can't pass for a header.
  std::uint64_t first_sequence = 0;
  /// The durable size of the lane's file.
  std::uint64_t lane_bytes = 0;
};

/// Changes the header of a record from `encode_journal_record`.
void seal_journal_record(const journal_seal& seal, mutable_bytes record);

}  // namespace moldau::storage
