#pragma once

#include <map>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::backup {

/// A response to a `read_committed` fetch.
struct fetched_batches {
  shared_bytes bytes;
  /// The aborted transactions by their first offsets.
  std::multimap<offset, producer_id> aborted;
};

struct read_position {
  offset next{0};
  leader_epoch last_epoch = no_leader_epoch;
};

/// Appends the committed batches from `at` to `end`, and moves `at`. Markers and aborted batches are left out, and
/// producer ids are removed: the cluster that gets them hands out the same ids again. Errors: `corrupt_message`.
[[nodiscard]] result<void> take_committed(const fetched_batches& from, read_position& at, offset end,
                                          std::vector<std::byte>& into);

/// A batch without records at that offset, as compaction leaves them. It gives a log its end behind a dropped marker.
[[nodiscard]] shared_bytes empty_batch_at(offset at);

}  // namespace moldau::backup
