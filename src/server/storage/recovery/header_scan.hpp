#pragma once

#include <memory>
#include <optional>
#include <span>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/epoch_cache.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

// Recovery compares derived files with the batches' headers through these functions. They block. Damage in a segment
// ends the scan of that segment without an error: recovery or a reader reports it.

using segment_span = std::span<const std::shared_ptr<segment>>;

/// The leader epoch and the last offset of a batch.
struct batch_epoch {
  leader_epoch epoch;
  offset last;
};

/// Nothing if the segments hold no batch.
[[nodiscard]] result<std::optional<batch_epoch>> find_last_epoch(rt::file_system& files, segment_span segments);
/// The epochs of all batches. Reads only the first header of a segment in which no epoch ends.
[[nodiscard]] result<epoch_cache> read_epochs_from_batches(rt::file_system& files, segment_span segments);
/// Whether compaction has removed or emptied a batch at or after `from`.
[[nodiscard]] result<bool> lacks_batches_from(rt::file_system& files, segment_span segments, offset from);

}  // namespace moldau::storage
