#include "broker/remote_storage.hpp"

#include <algorithm>
#include <chrono>

#include "broker/shard.hpp"
#include "metadata/remote_log.hpp"
#include "replica/partition.hpp"

namespace moldau::broker {
namespace {

rt::time_point remote_fetch_deadline(shard& at) {
  return at.world().now() + std::chrono::milliseconds(at.config().int32("remote.fetch.max.wait.ms"));
}

}  // namespace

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
                                                                                     std::int64_t timestamp_ms) {
  if (partition.remote() == nullptr || !at.has_remote()) {
    co_return co_await partition.log().offset_for_timestamp(timestamp_ms);
  }
  const auto timeout = std::chrono::milliseconds(at.config().wait_ms("remote.list.offsets.request.timeout.ms"));
  auto found = co_await at.remote().offset_for_timestamp(partition, timestamp_ms, at.world().now() + timeout);
  if (!found && found.error().code == errc::would_block) co_return fail(errc::request_timed_out);
  co_return found;
}

rt::task<result<std::optional<storage::timestamp_offset>>> find_offset_of_max_timestamp(shard& at,
                                                                                        replica::partition& partition) {
  MOLDAU_CO_TRY_ASSIGN(const auto local, co_await partition.log().offset_of_max_timestamp());
  if (!partition.has_remote_segments()) co_return local;
  const std::int64_t remote_ms =
      std::ranges::max(partition.remote()->segments, {}, &metadata::remote_segment::max_timestamp_ms).max_timestamp_ms;
  if (remote_ms < 0 || (local && local->timestamp_ms > remote_ms)) co_return local;
  MOLDAU_CO_TRY_ASSIGN(const auto found, co_await find_offset_for_timestamp(at, partition, remote_ms));
  co_return found ? found : local;
}

}  // namespace moldau::broker
