#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"

namespace moldau::client {

/// Awaits `run(item)` for all items, up to 64 at a time, so that a silent broker doesn't delay requests to the others.
template <typename Items, typename Run>
rt::task<void> for_each_concurrently(const Items& items, Run run) {
  constexpr std::size_t workers_max = 64;
  auto next = std::begin(items);
  const auto work = [&]() -> rt::task<void> {
    while (next != std::end(items)) co_await run(*next++);
  };
  rt::gate workers;
  for (std::size_t i = 0; i < std::min(std::size(items), workers_max); ++i) workers.spawn(work());
  co_await workers.drained();
}

}  // namespace moldau::client
