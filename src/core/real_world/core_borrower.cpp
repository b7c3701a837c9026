#include "core/real_world/core_borrower.hpp"

#include "core/real_world/core.hpp"

namespace moldau::real_world {
namespace {

constexpr auto load_period = std::chrono::milliseconds(10);

core_borrower*& borrower_of_thread() {
  static constinit thread_local core_borrower* borrower = nullptr;
  return borrower;
}

}  // namespace

core_borrower* core_borrower::current() {
  return borrower_of_thread();
}

void core_borrower::begin(rt::time_point until) {
  until_ = until;
  borrower_of_thread() = this;
}

void core_borrower::wake_cores_if_late() {
  if (!deferred_.empty() && std::chrono::steady_clock::now() >= until_) wake_cores();
}

void core_borrower::run_cores() {
  while (!deferred_.empty() && std::chrono::steady_clock::now() < until_) {
    core_world* const next = deferred_.front();
    deferred_.erase(deferred_.begin());
    next->run_borrowed(until_);
  }
  wake_cores();
}

void core_borrower::wake_cores() {
  borrower_of_thread() = nullptr;
  for (core_world* core : deferred_) core->wake();
  deferred_.clear();
}

void load_meter::add_sleep(rt::time_point from, rt::time_point to) {
  if (period_start_ == rt::time_point()) period_start_ = from;
  slept_ += to - from;
  if (to - period_start_ < load_period) return;
  is_light_ = slept_ * 3 >= to - period_start_;
  period_start_ = to;
  slept_ = {};
}

}  // namespace moldau::real_world
