#pragma once

#include <cstddef>
#include <cstdint>

namespace moldau::wire {

/// The tagged field of a partition in a Produce request by which `moldau restore` appends batches with their offsets.
/// It holds the log end that the tool expects, as 8 bytes, and then whole batches without producer ids. The request's
/// own `records` are null, so a broker that doesn't know the tag refuses the request.
inline constexpr std::uint32_t restored_batches_tag = 0x6d6f6c;
inline constexpr std::size_t restored_batches_at = 8;

}  // namespace moldau::wire
