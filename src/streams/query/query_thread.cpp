#include "streams/query/query_thread.hpp"

#include <future>
#include <utility>

namespace moldau::streams {

query_thread::query_thread(const client::client_options& client)
    : is_real_(client.world.is_real()), log_(client.log), home_(is_real_ ? nullptr : client.world.get()) {}

void query_thread::post(rt::work what) {
  const std::lock_guard held(mutex_);
  if (is_closed_) return;
  if (home_ == nullptr) {
    thread_ = client::io_thread::start(log_);
    home_ = thread_->world().get();
  }
  home_->post(std::move(what));
}

void query_thread::forbid_waiting_on(rt::world& home) {
  if (!is_real_) return;
  home.post([self = shared_from_this()] {
    const std::lock_guard held(self->mutex_);
    self->never_waiting_.insert(std::this_thread::get_id());
  });
}

void query_thread::close() {
  std::shared_ptr<client::io_thread> thread;
  {
    const std::lock_guard held(mutex_);
    if (std::exchange(is_closed_, true)) return;
    thread = thread_;
  }
  if (thread && !thread->is_this_thread()) {
    // Timers must be destroyed on their own thread.
    std::promise<void> dropped;
    const std::future<void> done = dropped.get_future();
    thread->post([this, dropped = std::move(dropped)]() mutable {
      drop_calls();
      dropped.set_value();
    });
    done.wait();
  } else {
    drop_calls();
  }
  // The local copy ends the thread, after the lock is released.
  const std::lock_guard held(mutex_);
  thread_.reset();
}

void query_thread::drop_calls() {
  // Dropping a query calls its handler, which may call this object.
  const std::map<std::uint64_t, delayed_call> dropped = std::exchange(calls_, {});
}

bool query_thread::is_closed() {
  const std::lock_guard held(mutex_);
  return is_closed_;
}

bool query_thread::may_wait() {
  const std::lock_guard held(mutex_);
  return is_real_ && !never_waiting_.contains(std::this_thread::get_id()) && !(thread_ && thread_->is_this_thread());
}

std::uint64_t query_thread::call_after(std::chrono::nanoseconds time, std::move_only_function<void()> what) {
  std::uint64_t number = 0;
  {
    const std::lock_guard held(mutex_);
    number = ++last_number_;
  }
  post([self = shared_from_this(), number, time, what = std::move(what)]() mutable {
    if (self->is_closed()) return;
    delayed_call& call = self->calls_[number];
    call.what = std::move(what);
    call.timer = self->home_->post_at(self->home_->now() + time, [owner = self.get(), number] {
      const auto due = owner->calls_.extract(number);
      if (due) due.mapped().what();
    });
  });
  return number;
}

void query_thread::forget(std::uint64_t number) {
  post([self = shared_from_this(), number] { self->calls_.erase(number); });
}

}  // namespace moldau::streams
