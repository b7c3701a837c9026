#pragma once

#include <cstdint>

namespace moldau::wire {

/// The tagged field of AllocateProducerIds with the lowest id that the block may have, as 8 bytes. Controllers of
/// Apache Kafka ignore it.
inline constexpr std::uint32_t producer_id_floor_tag = 0x6d6f6c;

}  // namespace moldau::wire
