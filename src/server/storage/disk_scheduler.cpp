#include "server/storage/disk_scheduler.hpp"

#include <algorithm>
#include <chrono>

#include "core/base/assert.hpp"

namespace moldau::storage {
namespace {

/// A waiting job notices a larger share, or that it is needless, after this long.
constexpr rt::duration share_check_interval = std::chrono::milliseconds(50);

constexpr auto overdue_warning_interval = std::chrono::minutes(10);

}  // namespace

/// A job's place in the queue, until it is destroyed.
class disk_scheduler::ticket {
 public:
  ticket(disk_scheduler& of, rt::world& home) : of_(of) {
    const std::lock_guard lock(of_.mutex_);
    place_ = of_.queue_.insert(of_.queue_.end(), {.home = &home, .wake = wake_});
  }
  ticket(const ticket&) = delete;
  ticket& operator=(const ticket&) = delete;
  ~ticket() {
    const std::lock_guard lock(of_.mutex_);
    const bool was_first = is_first();
    of_.queue_.erase(place_);
    if (!was_first || of_.queue_.empty()) return;
    of_.queue_.front().home->post([next = of_.queue_.front().wake] {
      if (const auto wake = next.lock()) wake->notify_all();
    });
  }

  /// Needs the scheduler's lock.
  [[nodiscard]] bool is_first() const { return place_ == of_.queue_.begin(); }
  [[nodiscard]] rt::event& wake() { return *wake_; }

 private:
  disk_scheduler& of_;
  std::shared_ptr<rt::event> wake_ = std::make_shared<rt::event>();
  std::list<waiter>::iterator place_;
};

rt::task<void> disk_scheduler::await_turn(rt::world& home, rt::time_point deadline, std::function<bool()> is_needless) {
  ticket mine(*this, home);
  const rt::time_point begun = home.now();
  do {
    const rt::time_point now = home.now();
    rt::duration wait = share_check_interval;
    {
      const std::lock_guard lock(mutex_);
      if (mine.is_first()) wait = std::min(wait, share_.try_start_job(now));
      if (wait == rt::duration::zero()) co_return;
      if (now >= deadline && now - begun >= background_share::pause_max && now >= next_warning_) {
        next_warning_ = now + overdue_warning_interval;
        home.log().warn(
            "consumers wait seconds for old records in {}, because its disk is too slow for them and the syncs",
            directory_);
      }
    }
    if (now >= deadline) co_return;
    const auto timer = home.post_at(now + wait, [&mine] { mine.wake().notify_all(); });
    co_await mine.wake().wait();
  } while (!is_needless || !is_needless());
}

void disk_scheduler::note_job(rt::time_point begun, rt::time_point now) {
  const std::lock_guard lock(mutex_);
  share_.end_job(begun, now);
}

void disk_scheduler::begin_sync(rt::time_point now) {
  const std::lock_guard lock(mutex_);
  share_.begin_sync(now);
  sync_starts_.push_back(now);
}

void disk_scheduler::end_sync(rt::time_point begun, rt::time_point now) {
  backlog_.note_sync(now - begun);
  const std::lock_guard lock(mutex_);
  share_.end_sync(begun, now);
  saturation_.note_sync(begun, now, share_.sync_time_without_jobs(now));
  queue_time_.store(saturation_.queue_time(), std::memory_order_relaxed);
  const auto start = std::ranges::find(sync_starts_, begun);
  MOLDAU_ASSERT(start != sync_starts_.end());
  sync_starts_.erase(start);
}

std::optional<rt::time_point> disk_scheduler::oldest_sync_start() {
  const std::lock_guard lock(mutex_);
  if (sync_starts_.empty()) return std::nullopt;
  return std::ranges::min(sync_starts_);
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
