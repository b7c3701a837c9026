#include "server/storage/unsynced_limit.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/event.hpp"

namespace moldau::storage {
namespace {

/// The cores share a directory's floor, down to the second value.
constexpr std::uint64_t directory_floor_bytes = 4U << 20U;
constexpr std::uint64_t core_floor_bytes_min = 512U << 10U;

constexpr auto give_up_interval = std::chrono::milliseconds(500);
/// A shorter round counts as this long, which keeps the rate finite.
constexpr rt::duration measured_time_min = std::chrono::microseconds(100);

std::uint64_t counted_part(std::uint64_t log_bytes) {
  return log_bytes - std::min(log_bytes, unsynced_limit::free_bytes_per_log);
}

/// The bytes that the same rate gives in another time.
std::uint64_t scale(std::uint64_t bytes, rt::duration measured, rt::duration wanted) {
  return static_cast<std::uint64_t>(static_cast<double>(bytes) * (std::chrono::duration<double>(wanted) / measured));
}

}  // namespace

struct unsynced_limit::waiter {
  rt::event wake;
  bool has_turn = false;
};

unsynced_limit::unsynced_limit(rt::world& world, rt::duration backlog_time)
    : world_(world),
      backlog_time_(backlog_time),
      floor_bytes_(std::max(directory_floor_bytes / world.core_count(), core_floor_bytes_min)) {}

void unsynced_limit::count_overload_in(std::atomic<int>& into) {
  MOLDAU_ASSERT(overloads_ == nullptr);
  overloads_ = &into;
  if (is_overloaded_) ++into;
}

std::uint64_t unsynced_limit::limit_bytes() const {
  // Old rates expire even if no round ends, so a disk that has suddenly slowed down doesn't keep its limit.
  const rt::duration age = world_.now() - period_start_.at;
  const std::uint64_t earned =
      std::max(age < 2 * backlog_time_ ? earned_bytes_ : 0, age < backlog_time_ ? earned_before_bytes_ : 0);
  // The disk achieves at least this core's rate, and at least the rate of all cores together.
  const std::uint64_t for_all = std::max(earned, directory_limit_bytes());
  const std::uint64_t of_others = load_->counted_bytes.load(std::memory_order_relaxed) - counted_bytes_;
  // The floor also ensures that a waiting writer's own core has a round, whose end wakes it.
  return std::max(floor_bytes_, std::min(earned, for_all - std::min(for_all, of_others)));
}

/// The bytes that all cores have lately synced in `backlog_time_`.
std::uint64_t unsynced_limit::directory_limit_bytes() const {
  const rt::duration time = std::max(world_.now() - previous_period_start_.at, backlog_time_);
  return scale(load_->synced_bytes.load(std::memory_order_relaxed) - previous_period_start_.synced_bytes, time,
               backlog_time_);
}

bool unsynced_limit::is_reached() const {
  return !is_lifted_ && counted_bytes_ >= floor_bytes_ && counted_bytes_ >= limit_bytes();
}

bool unsynced_limit::must_wait(std::uint64_t log_bytes) const {
  return counted_part(log_bytes) > 0 && !is_lifted_ && (!waiters_.empty() || is_reached());
}

bool unsynced_limit::is_overload_lasting() const {
  return is_overloaded_ && last_reached_ - first_reached_ >= 2 * backlog_time_ &&
         world_.now() - last_reached_ < 4 * backlog_time_;
}

bool unsynced_limit::needs_measurement() const {
  return !is_overloaded_ && counted_bytes_ >= floor_bytes_ / 4 && counted_bytes_ >= limit_bytes() / 4;
}

rt::task<bool> unsynced_limit::await_turn(std::function<bool()> gives_up) {
  // Otherwise no round might come to end the wait.
  MOLDAU_ASSERT(!is_lifted_ && (counted_bytes_ > 0 || !waiters_.empty()));
  waiter self;
  const auto place = waiters_.insert(waiters_.end(), &self);
  ++load_->waiting_writers;
  ++load_->waits;
  while (!self.has_turn && !(gives_up && gives_up())) {
    const auto timer =
        gives_up ? world_.post_at(world_.now() + give_up_interval, [&self] { self.wake.notify_all(); }) : nullptr;
    co_await self.wake.wait();
  }
  --load_->waiting_writers;
  if (!self.has_turn) waiters_.erase(place);
  co_return self.has_turn;
}

void unsynced_limit::update_log(std::uint64_t bytes_before, std::uint64_t bytes_now) {
  MOLDAU_ASSERT(counted_bytes_ >= counted_part(bytes_before));
  // A decrease wraps around.
  if (const std::uint64_t change = counted_part(bytes_now) - counted_part(bytes_before); change != 0) {
    counted_bytes_ += change;
    load_->counted_bytes.fetch_add(change, std::memory_order_relaxed);
  }
  if (bytes_now <= bytes_before || !is_reached()) return;
  // Bursts with pauses between them don't add up to a lasting overload.
  const bool is_new = !is_overload_lasting() && waiters_.empty() && world_.now() - last_reached_ >= backlog_time_ / 2;
  last_reached_ = world_.now();
  if (is_new) first_reached_ = last_reached_;
  set_overloaded(true);
}

void unsynced_limit::end_round(std::uint64_t bytes, rt::time_point since) {
  const rt::time_point now = world_.now();
  const progress reached{now, load_->synced_bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes};
  if (const rt::duration age = now - period_start_.at; age >= backlog_time_) {
    const bool is_recent = age < 2 * backlog_time_;
    earned_before_bytes_ = is_recent ? earned_bytes_ : 0;
    earned_bytes_ = 0;
    previous_period_start_ = is_recent ? period_start_ : reached;
    period_start_ = reached;
  }
  // Not the sync's own duration: the disk may have written most of the bytes during the previous sync.
  earned_bytes_ = std::max(earned_bytes_, scale(bytes, std::max(now - since, measured_time_min), backlog_time_));
  if (!waiters_.empty()) last_reached_ = now;
  admit_waiters();
  if (now - last_reached_ >= 2 * backlog_time_ && !is_reached()) set_overloaded(false);
}

void unsynced_limit::lift() {
  is_lifted_ = true;
  set_overloaded(false);
  admit_waiters();
}

void unsynced_limit::admit_waiters() {
  while (!waiters_.empty() && !is_reached()) {
    waiter& next = *waiters_.front();
    waiters_.pop_front();
    next.has_turn = true;
    next.wake.notify_all();
  }
}

void unsynced_limit::set_overloaded(bool is_overloaded) {
  if (std::exchange(is_overloaded_, is_overloaded) != is_overloaded && overloads_ != nullptr) {
    *overloads_ += is_overloaded ? 1 : -1;
  }
}

}  // namespace moldau::storage
