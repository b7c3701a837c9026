#pragma once

#include <chrono>

#include "server/storage/disk_scheduler.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::storage::tests {

/// Tells the scheduler of slow syncs beside a long job. The next job then has to wait for the longest pause.
inline void report_slow_syncs(testing::sim::simulator& simulator, testing::sim::host& host, disk_scheduler& to) {
  simulator.run(host, [](rt::world& world, disk_scheduler& scheduler) -> rt::task<void> {
    scheduler.note_job(world.now() - background_share::pause_max, world.now());
    for (int i = 0; i < 5; ++i) {
      const rt::time_point begun = world.now();
      scheduler.begin_sync(begun);
      co_await world.sleep_for(std::chrono::milliseconds(100));
      scheduler.end_sync(begun, world.now());
    }
    co_await scheduler.await_turn(world);
  }(host.core(0), to));
}

}  // namespace moldau::storage::tests
