#pragma once

#include "admin/mirror/records/partition_copy.hpp"
#include "moldau/core/bytes.hpp"

/// Connect stores its sources' positions in ordinary topics. A position that is copied before the source's records
/// would make it skip those after a disaster. So such a topic waits for checkpoints, as the groups' offsets do.
namespace moldau::mirror {

/// Learns from a compacted partition's first record whether it holds positions. If so, it cuts the fetched batches at
/// the copy's `released_end`, and sets its `withheld_from`. Errors: `corrupt_message`.
[[nodiscard]] result<void> withhold_positions(partition_copy& copy, shared_bytes& batches);

}  // namespace moldau::mirror
