#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/catalog.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "wire/record_batch.hpp"

namespace moldau::backup {

/// A response to a `read_committed` fetch.
struct fetched_batches {
  shared_bytes bytes;
  /// The aborted transactions by their first offsets.
  std::multimap<offset, producer_id> aborted;
  /// The address of the broker that sent it.
  std::string leader;
};

struct read_position {
  offset next{0};
  leader_epoch last_epoch = no_leader_epoch;
  std::optional<batch_mark> last_batch;
  /// Whether an offset so far had no record, as after compaction.
  bool has_gap = false;
};

[[nodiscard]] batch_mark mark_of(const wire::batch_view& batch);
/// Whether the batch has fewer records than offsets.
[[nodiscard]] bool has_lost_records(const wire::batch_view& batch);

/// Calls `visit` for each record of whole batches. Errors: `corrupt_message`.
[[nodiscard]] result<void> for_each_record(bytes_view batches, wire::codec_context& codecs,
                                           const std::function<void(const record_view&)>& visit);

/// Appends the committed batches from `at` to `end`, and moves `at`. Markers and aborted batches are left out, and
/// producer ids are removed: the cluster that gets them hands out the same ids again. Errors: `corrupt_message`.
[[nodiscard]] result<void> take_committed(const fetched_batches& from, read_position& at, offset end,
                                          std::vector<std::byte>& into);

/// A batch without records at that offset, as compaction leaves them. It gives a log its end behind a dropped marker.
[[nodiscard]] shared_bytes empty_batch_at(offset at);

}  // namespace moldau::backup
