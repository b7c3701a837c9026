#include "storage/disk_scheduler.hpp"

#include <algorithm>
#include <chrono>

namespace moldau::storage {
namespace {

/// A waiting job notices a larger share after this long.
constexpr rt::duration share_check_interval = std::chrono::milliseconds(50);

/// A share below this is logged, at most once in the interval.
constexpr double noticeable_share = 0.25;
constexpr auto slowdown_notice_interval = std::chrono::minutes(10);

}  // namespace

rt::task<void> disk_scheduler::await_turn(rt::world& home) {
  const auto first = co_await next_in_line_.enter(home);
  while (true) {
    const rt::time_point now = home.now();
    rt::duration wait{};
    double share = 0;
    {
      const std::lock_guard lock(mutex_);
      wait = share_.try_start_job(now);
      share = share_.value();
    }
    if (wait == rt::duration::zero()) co_return;
    if (share < noticeable_share && now >= next_notice_) {
      next_notice_ = now + slowdown_notice_interval;
      home.log().info(
          "syncs in {} have slowed down, so reads of old records, compaction, uploads and moves get less of "
          "its disk",
          directory_);
    }
    co_await home.sleep_for(std::min(wait, share_check_interval));
  }
}

void disk_scheduler::note_job(rt::time_point begun, rt::time_point now) {
  const std::lock_guard lock(mutex_);
  share_.end_job(begun, now);
}

void disk_scheduler::begin_sync(rt::time_point now) {
  const std::lock_guard lock(mutex_);
  share_.begin_sync(now);
}

void disk_scheduler::end_sync(rt::time_point begun, rt::time_point now) {
  const std::lock_guard lock(mutex_);
  share_.end_sync(begun, now);
}

rt::task<void> run_background_job(disk_scheduler* scheduler, rt::world& disk, rt::work job) {
  if (scheduler == nullptr) co_return co_await disk.offload([&] { job(); });
  co_await scheduler->await_turn(disk);
  const auto worker = co_await scheduler->take_worker(disk);
  const rt::time_point begun = disk.now();
  co_await disk.offload([&] { job(); });
  scheduler->note_job(begun, disk.now());
}

}  // namespace moldau::storage
