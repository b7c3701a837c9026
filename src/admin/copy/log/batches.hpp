#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/compression.hpp"
#include "core/wire/record_batch.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"

namespace moldau::copy {

/// Identifies a batch as the cluster holds it. The checksum covers its producer, its times and its records.
struct batch_mark {
  offset base{0};
  offset end{0};
  std::uint32_t crc = 0;

  friend bool operator==(const batch_mark&, const batch_mark&) = default;
};

/// One partition of a response to a fetch.
struct fetched_batches {
  shared_bytes bytes;
  /// The aborted transactions by their first offsets.
  std::multimap<offset, producer_id> aborted;
  /// The address of the broker that sent it.
  std::string leader;
  /// The last stable offset, or the high watermark with `read_uncommitted`.
  offset readable_end = no_offset;
};

struct read_position {
  offset next{0};
  leader_epoch last_epoch = no_leader_epoch;
  std::optional<batch_mark> last_batch;
  /// Whether an offset so far had no record, as after compaction.
  bool has_gap = false;
};

[[nodiscard]] batch_mark mark_of(const wire::batch_view& batch);
/// Whether a mirror or a restore wrote it in the place of dropped batches. Brokers serve such a batch as a marker
/// without a producer id.
[[nodiscard]] bool is_placeholder(const wire::batch_view& batch);
/// Whether the batch has fewer records than offsets.
[[nodiscard]] bool has_lost_records(const wire::batch_view& batch);

/// Calls `visit` for each record of whole batches. Errors: `corrupt_message`.
[[nodiscard]] result<void> for_each_record(bytes_view batches, wire::codec_context& codecs,
                                           const std::function<void(const record_view&)>& visit);

/// Whether a copied batch keeps its leader epoch, in the base sequence that it no longer needs. A mirror's batches do.
enum class source_epochs : bool { dropped, kept };
/// The base sequence for that epoch. It is negative, so readers take it for none.
[[nodiscard]] constexpr std::int32_t sequence_of_epoch(leader_epoch epoch) {
  return epoch < leader_epoch(0) ? wire::no_sequence : ~epoch.value() - (epoch.value() < INT32_MAX ? 1 : 0);
}
/// The leader epoch that a mirrored batch had at its source; `no_leader_epoch` for other batches.
[[nodiscard]] leader_epoch source_epoch_of(const wire::batch_view& batch);

/// Appends the committed batches from `at` to `end`, and moves `at`. Markers and aborted batches are left out, and
/// producer ids are removed: the cluster that gets them hands out the same ids again. Errors: `corrupt_message`.
[[nodiscard]] result<void> take_committed(const fetched_batches& from, read_position& at, offset end,
                                          std::vector<std::byte>& into, source_epochs epochs = source_epochs::dropped);

/// Removes the times at which the source's cleaner may drop the tombstones of these whole batches (KIP-534). They may
/// be near or past when a copy gets them, and a consumer there could read a key's value and then miss its deletion.
void clear_delete_horizons(mutable_bytes batches);

/// A batch without records at that offset, as compaction leaves them. It gives a log its end behind a dropped marker.
[[nodiscard]] shared_bytes empty_batch_at(offset at);

/// A batch without records that stands for a marker or an aborted batch, so that the copy ends where the source does.
[[nodiscard]] shared_bytes make_placeholder(const wire::batch_view& dropped);

/// Whether the key is that of a position of a Connect source: a JSON array of a connector's name and a partition.
[[nodiscard]] bool is_position_key(bytes_view key);

}  // namespace moldau::copy
