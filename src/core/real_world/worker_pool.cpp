#include "core/real_world/worker_pool.hpp"

#include <pthread.h>
#include <semaphore.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <exception>
#include <system_error>
#include <utility>

#include "core/base/assert.hpp"
#include "core/real_world/core_borrower.hpp"

namespace moldau::real_world {
namespace {

/// Set while this thread is a worker of that pool which has finished a job, and hasn't been promised its next one.
const worker_pool*& pool_of_free_worker() {
  static constinit thread_local const worker_pool* pool = nullptr;
  return pool;
}

}  // namespace

/// A worker's semaphore. It takes one system call on each side; a condition variable takes up to five, and
/// `std::binary_semaphore` spins and yields first.
class worker_pool::sleeper {
 public:
  sleeper() { ::sem_init(&semaphore_, 0, 0); }
  sleeper(const sleeper&) = delete;
  sleeper& operator=(const sleeper&) = delete;
  ~sleeper() { ::sem_destroy(&semaphore_); }

  void wake() { ::sem_post(&semaphore_); }
  void sleep() {
    while (::sem_wait(&semaphore_) != 0) MOLDAU_ASSERT(errno == EINTR);
  }

 private:
  sem_t semaphore_{};
};

worker_pool::worker_pool(unsigned bound, bool may_borrow, const worker_pool* shared)
    : bound_(std::max(bound, 1U)), may_borrow_(may_borrow), shared_(shared != nullptr ? *shared : *this) {}

worker_pool::~worker_pool() {
  stop();
}

void worker_pool::run(rt::work what, rt::world& home, rt::work then) {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  jobs_.push_back({.what = std::move(what), .home = &home, .then = std::move(then)});
  if (pool_of_free_worker() == this) {
    pool_of_free_worker() = nullptr;
  } else if (!idle_.empty()) {
    sleeper* const next = idle_.back();
    idle_.pop_back();
    // A worker that wakes while the mutex is held would block again at once.
    lock.unlock();
    next->wake();
  } else if (threads_.size() < bound_) {
    try {
      threads_.emplace_back([this] { loop(); });
    } catch (const std::system_error&) {
      // The system gives this process no more threads (pids.max): those that run take the job in its turn.
      if (threads_.empty()) {
        jobs_.pop_back();
        throw;
      }
    }
  }
}

void worker_pool::stop() {
  std::vector<std::thread> ending;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    ending.swap(threads_);
    for (sleeper* each : std::exchange(idle_, {})) each->wake();
  }
  for (auto& each : ending) each.join();
}

bool worker_pool::take_job(sleeper& self, job& into) {
  std::unique_lock lock(mutex_);
  while (jobs_.empty()) {
    if (stopping_) return false;
    idle_.push_back(&self);
    lock.unlock();
    self.sleep();
    lock.lock();
  }
  into = std::move(jobs_.front());
  jobs_.pop_front();
  return true;
}

void worker_pool::loop() {
  pthread_setname_np(pthread_self(), "moldau-worker");
  // A borrowed core may call sendfile, which raises it if the peer is gone.
  sigset_t broken_pipe;
  ::sigemptyset(&broken_pipe);
  ::sigaddset(&broken_pipe, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &broken_pipe, nullptr);
  sleeper self;
  core_borrower borrower(shared_);
  for (job next{}; take_job(self, next); next = {}) {
    try {
      next.what();
    } catch (...) {
      next.then = [failure = std::current_exception()] { std::rethrow_exception(failure); };
    }
    if (may_borrow_) {
      // Its destructor may block too.
      next.what = nullptr;
      borrower.begin(std::chrono::steady_clock::now() + turn_time_max);
      pool_of_free_worker() = this;
    }
    next.home->post(std::move(next.then));
    borrower.run_cores();
    pool_of_free_worker() = nullptr;
  }
}

}  // namespace moldau::real_world
