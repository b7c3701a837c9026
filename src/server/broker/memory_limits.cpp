#include "server/broker/memory_limits.hpp"

#include "server/broker/shard.hpp"

namespace moldau::broker {

rt::task<result<void>> decompress_within_budget(shard& at, std::function<result<void>(std::size_t)> work) {
  const auto run_on = [&](shard& there, std::size_t bytes_max) -> rt::task<result<void>> {
    const auto turn = co_await there.unpacking().lock();
    co_return co_await there.world().offload([&] { return work(bytes_max); });
  };
  // The reader, the new batch and its compressed form may each have a copy.
  const std::size_t node_bytes = at.expanded_bytes_max() / 2;
  const unsigned cores = at.world().core_count();
  auto done = co_await run_on(at, node_bytes / cores);
  if (done || done.error().code != errc::message_too_large || cores == 1) co_return done;
  co_return co_await at.world().call_on(0, [&] { return run_on(at.on_core(0), node_bytes); });
}

}  // namespace moldau::broker
