#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/disk_watchdog.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

inline constexpr auto stall_guard_interval = std::chrono::milliseconds(500);

/// Awaits a read of the partition's disk, but fails with `would_block` once that disk is stalled. The read can't be
/// cancelled, so it stays behind: it must own its arguments, apart from the shard and the partition. No read starts
/// on a stalled disk.
template <typename T>
rt::task<result<T>> unless_disk_stalls(shard& at, replica::partition& partition, rt::task<result<T>> read) {
  const auto is_stalled = [&] { return at.owner().watchdog().is_stalled(partition.log().directory()); };
  if (is_stalled()) co_return fail(errc::would_block);
  struct progress {
    std::optional<result<T>> outcome;
    rt::event changed;
  };
  const auto shared = std::make_shared<progress>();
  rt::spawn([](replica::partition::use, rt::task<result<T>> owned, std::shared_ptr<progress> into) -> rt::task<void> {
    into->outcome = co_await std::move(owned);
    into->changed.notify_all();
  }(replica::partition::use(partition), std::move(read), shared));
  while (!shared->outcome) {
    if (is_stalled()) co_return fail(errc::would_block);
    const auto timer =
        at.world().post_at(at.world().now() + stall_guard_interval, [&shared] { shared->changed.notify_all(); });
    co_await shared->changed.wait();
  }
  co_return *std::move(shared->outcome);
}

}  // namespace moldau::broker
