#include "server/broker/wiring/paced_read.hpp"

#include <chrono>

#include "server/broker/metrics.hpp"
#include "server/broker/shard.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/disk_scheduler.hpp"

namespace moldau::broker {

rt::task<result<void>> await_read_turn(shard& at, replica::partition& partition, storage::read_options wanted,
                                       rt::time_point requested) {
  storage::log& log = partition.log();
  if (log.scheduler() == nullptr) co_return result<void>{};
  // Verifying cached pages doesn't use the disk.
  wanted.verifies = false;
  const auto is_over = [&] { return partition.closed() || at.stopping(); };
  const auto is_needless = [&] {
    if (is_over()) return true;
    const auto found = log.try_read(wanted);
    return found || found.error().code != errc::would_block;
  };
  const rt::time_point begun = at.world().now();
  if (!is_needless()) {
    co_await log.scheduler()->await_turn(log.disk_world(), requested + storage::disk_scheduler::read_wait_max,
                                         is_needless);
  }
  at.metrics().read_wait_seconds().observe(std::chrono::duration<double>(at.world().now() - begun).count());
  if (is_over()) co_return fail(errc::not_leader_or_follower);
  co_return result<void>{};
}

}  // namespace moldau::broker
