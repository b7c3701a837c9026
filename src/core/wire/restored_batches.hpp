#pragma once

#include <cstddef>
#include <cstdint>

namespace moldau::wire {

/// The tagged field of a partition in a Produce request by which `moldau restore` appends batches with their offsets.
/// It holds the log end that the tool expects, as 8 bytes, and then whole batches without producer ids. The request's
/// own `records` are null, so a broker that doesn't know the tag refuses the request.
inline constexpr std::uint32_t restored_batches_tag = 0x6d6f6c;
/// The same for a mirror, which may also send no batches, to wait until the log is committed up to the expected end.
/// The log must end exactly there. Brokers that can't fence a mirrored topic don't know this tag.
inline constexpr std::uint32_t mirrored_batches_tag = 0x6d6f6d;
inline constexpr std::size_t restored_batches_at = 8;

}  // namespace moldau::wire
