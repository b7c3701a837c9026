#pragma once

#include <cstdint>

namespace moldau::wire {

/// moldau's own timestamp for ListOffsets. It gives the earliest offset, but only if the object store has no records
/// that the metadata has forgotten. Errors: `offset_moved_to_tiered_storage` if it has some; `offset_not_available`
/// until the leader has searched it.
inline constexpr std::int64_t complete_start_timestamp = -0x6d6f6c;

}  // namespace moldau::wire
