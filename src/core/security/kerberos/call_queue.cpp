#include "core/security/kerberos/call_queue.hpp"

#include <fmt/format.h>
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>

namespace moldau::security::kerberos {
namespace {

constinit std::atomic<int> kerberos_threads = 0;

}  // namespace

struct call_queue::pending_call : std::enable_shared_from_this<pending_call> {
  /// Any thread. The first outcome that reaches the caller counts.
  void end(errc outcome) {
    const std::scoped_lock locked(guard);
    if (home == nullptr) return;
    home->post([self = shared_from_this(), outcome] {
      if (auto* const waiting = std::exchange(self->caller, nullptr)) waiting->set(outcome);
    });
  }

  /// On the caller's core. Its world may end after this.
  void abandon() {
    const std::scoped_lock locked(guard);
    home = nullptr;
    caller = nullptr;
  }

  bool is_abandoned() {
    const std::scoped_lock locked(guard);
    return home == nullptr;
  }

  std::function<void()> job;
  std::mutex guard;
  rt::world* home = nullptr;
  rt::completion<errc>* caller = nullptr;
};

struct call_queue::shared_state : std::enable_shared_from_this<shared_state> {
  /// Returns false if no thread will run the call.
  bool add(std::shared_ptr<pending_call> call) {
    const std::scoped_lock locked(guard);
    while (!waiting.empty() && waiting.front()->is_abandoned()) waiting.pop_front();
    waiting.push_back(std::move(call));
    if (threads == threads_max) return true;
    ++kerberos_threads;
    try {
      std::thread(&shared_state::serve, shared_from_this()).detach();
      ++threads;
    } catch (const std::system_error&) {
      --kerberos_threads;
    }
    return threads > 0;
  }

  /// Null ends the calling thread.
  std::shared_ptr<pending_call> take() {
    const std::scoped_lock locked(guard);
    if (waiting.empty()) {
      --threads;
      return nullptr;
    }
    auto next = std::move(waiting.front());
    waiting.pop_front();
    return next;
  }

  void serve() {
    pthread_setname_np(pthread_self(), "moldau-kerberos");
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    while (const auto next = take()) {
      if (next->is_abandoned()) continue;
      std::exchange(next->job, nullptr)();
      next->end(errc::none);
    }
    --kerberos_threads;
  }

  unsigned threads_max = 1;
  std::mutex guard;
  unsigned threads = 0;
  std::deque<std::shared_ptr<pending_call>> waiting;
};

call_queue::call_queue(unsigned threads_max) : state_(std::make_shared<shared_state>()) {
  state_->threads_max = threads_max;
}

rt::task<result<void>> call_queue::run(rt::world& home, rt::duration timeout, rt::callback_list* cancelled,
                                       std::function<void()> job) {
  rt::completion<errc> ended;
  const auto pending = std::make_shared<pending_call>();
  pending->job = std::move(job);
  pending->home = &home;
  pending->caller = &ended;
  // A loop that stops destroys this frame where it waits.
  const std::unique_ptr<pending_call, void (*)(pending_call*)> abandon_at_end(
      pending.get(), [](pending_call* one) { one->abandon(); });
  const auto limit = home.post_at(home.now() + timeout, [pending] { pending->end(errc::timed_out); });
  rt::callback on_cancel([pending] { pending->end(errc::closed); });
  if (cancelled != nullptr) cancelled->add(on_cancel);
  if (!state_->add(pending)) co_return fail(errc::network_exception, "can't start a thread for Kerberos");
  const errc outcome = co_await ended;
  if (outcome == errc::none) co_return result<void>();
  if (outcome == errc::closed) co_return fail(outcome, "the client is closing");
  co_return fail(outcome, fmt::format("the Kerberos library hasn't returned within {} s",
                                      std::chrono::duration_cast<std::chrono::seconds>(timeout).count()));
}

void call_queue::finish_calls_at_exit() {
  // Without a lock, because a forked child inherits the count but not the threads.
  std::atexit([] {
    for (int waited_ms = 0; waited_ms < 1000 && kerberos_threads > 0; ++waited_ms) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  });
}

}  // namespace moldau::security::kerberos
