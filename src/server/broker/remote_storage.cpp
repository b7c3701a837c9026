#include "server/broker/remote_storage.hpp"

#include <algorithm>
#include <chrono>
#include <numeric>

#include "server/broker/shard.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

rt::time_point remote_fetch_deadline(shard& at) {
  return at.world().now() + std::chrono::milliseconds(at.config().int32("remote.fetch.max.wait.ms"));
}

rt::time_point remote_search_deadline(shard& at, std::int64_t timeout_ms) {
  if (timeout_ms <= 0) timeout_ms = at.config().wait_ms("remote.list.offsets.request.timeout.ms");
  return at.world().now() + std::chrono::milliseconds(timeout_ms);
}

rt::task<result<std::optional<storage::timestamp_offset>>> search_all_tiers(shard& at, replica::partition& partition,
                                                                            std::int64_t timestamp_ms,
                                                                            rt::time_point deadline) {
  auto found = co_await at.remote().offset_for_timestamp(partition, timestamp_ms, deadline);
  if (!found && found.error().code == errc::would_block) co_return fail(errc::request_timed_out);
  co_return found;
}

}  // namespace

bool may_be_unlisted(shard& at, const replica::partition& partition, offset wanted) {
  const storage::log& log = partition.log();
  if (wanted >= log.log_start() || !log.options().is_tiered) return false;
  if (partition.has_remote_segments() && wanted < partition.remote()->end()) return false;
  return at.has_remote() && at.remote().is_searching(partition);
}

rt::task<result<storage::read_result>> read_remote_records(shard& at, replica::partition& partition,
                                                           storage::read_options wanted) {
  return at.remote().read(partition, wanted, remote_fetch_deadline(at));
}

rt::task<result<std::vector<storage::aborted_transaction>>> find_aborted_transactions(shard& at,
                                                                                      replica::partition& partition,
                                                                                      offset from, offset to) {
  if (!partition.has_remote_segments() || from >= partition.log().log_start()) {
    return partition.log().aborted_transactions(from, to);
  }
  return at.remote().aborted_transactions(partition, from, to, remote_fetch_deadline(at));
}

rt::task<result<std::optional<storage::timestamp_offset>>> find_offset_for_timestamp(shard& at,
                                                                                     replica::partition& partition,
                                                                                     std::int64_t timestamp_ms,
                                                                                     std::int64_t timeout_ms) {
  if (partition.remote() == nullptr || !at.has_remote()) return partition.log().offset_for_timestamp(timestamp_ms);
  return search_all_tiers(at, partition, timestamp_ms, remote_search_deadline(at, timeout_ms));
}

rt::task<result<std::optional<storage::timestamp_offset>>> find_offset_of_max_timestamp(shard& at,
                                                                                        replica::partition& partition,
                                                                                        std::int64_t timeout_ms) {
  MOLDAU_CO_TRY_ASSIGN(const auto local, co_await partition.log().offset_of_max_timestamp());
  if (!partition.has_remote_segments() || !at.has_remote()) co_return local;
  std::int64_t too_high_ms =
      std::ranges::max(partition.remote()->segments, {}, &metadata::remote_segment::max_timestamp_ms).max_timestamp_ms;
  if (too_high_ms < 0 || (local && local->timestamp_ms > too_high_ms)) co_return local;
  const rt::time_point deadline = remote_search_deadline(at, timeout_ms);
  MOLDAU_CO_TRY_ASSIGN(auto best, co_await search_all_tiers(at, partition, too_high_ms, deadline));
  if (best) co_return best;
  // The record with that timestamp is below the log start. A binary search finds the largest of the others.
  for (std::int64_t reached_ms = -1; reached_ms + 1 < too_high_ms;) {
    const std::int64_t middle_ms = std::midpoint(too_high_ms, reached_ms);
    MOLDAU_CO_TRY_ASSIGN(const auto found, co_await search_all_tiers(at, partition, middle_ms, deadline));
    if (found) best = found;
    if (found && found->timestamp_ms >= too_high_ms) break;
    if (found) reached_ms = found->timestamp_ms;
    if (!found) too_high_ms = middle_ms;
  }
  co_return best ? best : local;
}

}  // namespace moldau::broker
