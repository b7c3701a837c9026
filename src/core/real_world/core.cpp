#include "core/real_world/core.hpp"

#include <sys/random.h>

#include <algorithm>
#include <cerrno>
#include <thread>
#include <utility>

#include "core/real_world/core_borrower.hpp"
#include "core/real_world/mounts.hpp"
#include "core/real_world/transport.hpp"
#include "core/rt/owning_core.hpp"

namespace moldau::real_world {

namespace {

/// How much of the queue runs before the sockets get their turn: one append may wake a thousand fetches.
constexpr std::size_t drained_in_a_row = 64;

}  // namespace

core_world::core_world(unsigned index, const core_list& all, worker_pool& workers, disk_services& disks,
                       const base::logger& log, bool may_borrow)
    : index_(index),
      all_(all),
      workers_(workers),
      disks_(disks),
      may_borrow_(may_borrow),
      log_(log),
      files_(disks.tracker()),
      poller_(*this),
      net_(make_transport(*this)) {}

core_world::~core_world() {
  reserved_.stop();
  // Name look-ups that still run post to this world until the transport is gone.
  net_.reset();
  while (waking_.load(std::memory_order_acquire) > 0) std::this_thread::yield();
}

void core_world::run() {
  core_borrower borrower(workers_);
  load_meter load;
  std::vector<poller::event> events;
  rt::time_point woke_at = now();
  for (;;) {
    bool has_work = false;
    if (enter(events)) {
      if (may_borrow_ && load.is_light()) borrower.begin(woke_at + turn_time_max);
      has_work = run_turn(woke_at + turn_time_max, false);
      if (has_work) {
        borrower.wake_cores();
      } else {
        borrower.run_cores();
      }
    } else if (const std::lock_guard lock(mutex_); stopped_) {
      if (borrowed_failure_) std::rethrow_exception(borrowed_failure_);
      return;
    }
    const rt::time_point done_at = now();
    poller_.wait(!has_work, events);
    woke_at = now();
    load.add_sleep(has_work ? woke_at : done_at, woke_at);
  }
}

bool core_world::enter(std::vector<poller::event>& events) {
  const std::lock_guard lock(mutex_);
  ready_.insert(ready_.end(), events.begin(), events.end());
  events.clear();
  if (stopped_ || state_ == loop_state::running) return false;
  state_ = loop_state::running;
  refill();
  return true;
}

void core_world::run_borrowed(rt::time_point until) {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_ || state_ != loop_state::due) return;
    state_ = loop_state::running;
    refill();
  }
  try {
    if (run_turn(until, true)) wake();
  } catch (...) {
    {
      const std::lock_guard lock(mutex_);
      borrowed_failure_ = std::current_exception();
    }
    stop();
  }
}

bool core_world::run_turn(rt::time_point until, bool is_borrowed) {
  const rt::detached_frames::scope spawned_here(&frames_);
  const rt::owning_core::scope owned_here(this);
  const bytes::block_cache::scope allocated_here(blocks_);
  // A borrower has its own sockets or jobs to return to.
  const auto may_go_on = [&] {
    if (core_borrower* borrower = core_borrower::current()) borrower->wake_cores_if_late();
    return !is_borrowed || now() < until;
  };
  std::size_t work_left = drained_in_a_row;
  for (;;) {
    // Queued work is older than the events. Otherwise a busy socket could get two turns before it.
    for (; ran_ < running_.size() && work_left > 0 && may_go_on(); --work_left) {
      std::exchange(running_[ran_++], nullptr)();
    }
    while (handled_ < handling_.size() && may_go_on()) poller_.dispatch(handling_[handled_++]);
    const bool is_over = work_left == 0 || now() >= until;
    const std::lock_guard lock(mutex_);
    const bool has_work = refill();
    // The rest waits for a poll of the sockets: neither much work at once nor work that posts itself can starve them.
    if (!has_work || is_over || stopped_) {
      state_ = has_work ? loop_state::due : loop_state::idle;
      return has_work;
    }
  }
}

bool core_world::refill() {
  if (ran_ == running_.size()) {
    running_.clear();
    ran_ = 0;
    running_.swap(queue_);
  }
  if (handled_ == handling_.size()) {
    handling_.clear();
    handled_ = 0;
    handling_.swap(ready_);
  }
  return !running_.empty() || !handling_.empty();
}

void core_world::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  wake();
}

void core_world::drop_pending() {
  reserved_.stop();
  std::vector<rt::work> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    dropped.swap(queue_);
  }
  running_.clear();
  timers_.clear();
}

std::int64_t core_world::wall_ms() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

std::uint64_t core_world::random() {
  if (random_left_ == 0) {
    // Up to 256 bytes come whole or not at all once the system's generator is seeded.
    while (::getrandom(random_block_.data(), sizeof random_block_, 0) != sizeof random_block_) {
      MOLDAU_ASSERT(errno == EINTR);
    }
    random_left_ = random_block_.size();
  }
  return std::exchange(random_block_[--random_left_], 0);
}

void core_world::post(rt::work what) {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
    queue_.push_back(std::move(what));
    if (state_ != loop_state::idle) return;
    state_ = loop_state::due;
    if (core_borrower* borrower = core_borrower::current(); borrower != nullptr && borrower->is_of(workers_)) {
      return borrower->defer(*this);
    }
    waking_.fetch_add(1, std::memory_order_relaxed);
  }
  // A thread that wakes while the mutex is held would block again at once.
  wake();
  waking_.fetch_sub(1, std::memory_order_release);
}

std::unique_ptr<rt::timer> core_world::post_at(rt::time_point at, rt::work what) {
  auto handle = timers_.add(at, std::move(what));
  if (!firing_ && (!armed_for_ || at < *armed_for_)) arm_timer();
  return handle;
}

void core_world::arm_timer() {
  // A cancelled timer leaves the system's one armed: it then fires for nothing, which costs less than re-arming.
  armed_for_ = timers_.next();
  if (!armed_for_) return;
  const rt::time_point current = now();
  poller_.set_timer(std::max(*armed_for_, current) - current);
}

void core_world::on_ready(std::uint32_t) {
  firing_ = true;
  timers_.fire_due(now());
  firing_ = false;
  arm_timer();
}

void core_world::run_on_worker(rt::work what, rt::work then) {
  workers_.run(std::move(what), *this, std::move(then));
}

void core_world::run_on_reserved_worker(rt::work what, rt::work then) {
  reserved_.run(std::move(what), *this, std::move(then));
}

std::optional<std::uint64_t> core_world::count_device_writes(const std::string& file_system_id) {
  return read_device_writes(file_system_id);
}

rt::file_system_info core_world::file_system_of(const std::string& path) {
  const file_call_tracker::call tracked(disks_.tracker().get(), "stat", path);
  return read_file_system_info(path);
}

std::optional<rt::inode_count> core_world::inodes_of(const std::string& path) {
  const file_call_tracker::call tracked(disks_.tracker().get(), "stat", path);
  return read_inode_count(path);
}

}  // namespace moldau::real_world
