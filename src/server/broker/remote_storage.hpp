#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/tiering_status.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class shard;

/// One core's tiered storage, which `src/server/tiering` implements. The caller holds a `use` of the partition.
///
/// A read waits for the store until its deadline, and then fails with `would_block`. The download goes on, and wakes
/// the partition's readers. Other errors: `kafka_storage_error` if the store fails or an object is damaged,
/// `offset_out_of_range` if the records were deleted meanwhile, `not_leader_or_follower`.
class remote_storage {
 public:
  virtual ~remote_storage() = default;

  /// The partition's role or remote log may have changed, or it awaits a restart.
  virtual void update(replica::partition& partition) = 0;
  /// Nothing unless the partition is tiered. A follower reports only its error.
  [[nodiscard]] virtual std::optional<wire::tiering_status> status(const replica::partition& partition) const = 0;
  /// Whether the leader has a gap between its tiers, and hasn't searched the store for its segments yet.
  [[nodiscard]] virtual bool is_searching(const replica::partition& partition) const = 0;

  /// Returns whole batches in memory, from the one that holds `wanted.from`. Needs `partition.is_remote(wanted.from)`.
  [[nodiscard]] virtual rt::task<result<storage::read_result>> read(replica::partition& partition,
                                                                    storage::read_options wanted,
                                                                    rt::time_point deadline) = 0;
  /// The aborted transactions that overlap [from, to), wherever their markers are.
  [[nodiscard]] virtual rt::task<result<std::vector<storage::aborted_transaction>>> aborted_transactions(
      replica::partition& partition, offset from, offset to, rt::time_point deadline) = 0;
  /// The first record on any tier whose timestamp isn't lower.
  [[nodiscard]] virtual rt::task<result<std::optional<storage::timestamp_offset>>> offset_for_timestamp(
      replica::partition& partition, std::int64_t timestamp_ms, rt::time_point deadline) = 0;
  /// Records the leader's new log start in the metadata. The objects are deleted later.
  [[nodiscard]] virtual rt::task<result<void>> delete_before(replica::partition& partition, offset start,
                                                             rt::time_point deadline) = 0;

  /// Cancels the store's requests, and returns when no task is left.
  [[nodiscard]] virtual rt::task<void> stop() = 0;
};

/// Whether neither tier has that offset, but the store may have it in a segment that older metadata doesn't list.
[[nodiscard]] bool may_be_unlisted(shard& at, const replica::partition& partition, offset wanted);

/// These read whichever tier has the records. They wait up to `remote.fetch.max.wait.ms` for the store.
[[nodiscard]] rt::task<result<storage::read_result>> read_remote_records(shard& at, replica::partition& partition,
                                                                         storage::read_options wanted);
[[nodiscard]] rt::task<result<std::vector<storage::aborted_transaction>>> find_aborted_transactions(
    shard& at, replica::partition& partition, offset from, offset to);
/// These two wait up to `timeout_ms`, or without it up to `remote.list.offsets.request.timeout.ms`, and then fail with
/// `request_timed_out`.
[[nodiscard]] rt::task<result<std::optional<storage::timestamp_offset>>> find_offset_for_timestamp(
    shard& at, replica::partition& partition, std::int64_t timestamp_ms, std::int64_t timeout_ms = 0);
[[nodiscard]] rt::task<result<std::optional<storage::timestamp_offset>>> find_offset_of_max_timestamp(
    shard& at, replica::partition& partition, std::int64_t timeout_ms);

}  // namespace moldau::broker
