#include "core/real_world/loop_thread.hpp"

#include <pthread.h>

#include <csignal>
#include <thread>
#include <utility>

#include "core/real_world/host.hpp"

namespace moldau::real_world {
namespace {

/// What the thread needs lives until it has ended, even if its owner goes on that very thread.
struct running {
  explicit running(loop_thread_options chosen)
      : log(std::move(chosen.log)), all({.cores = 1, .workers = chosen.workers, .log = log.get()}) {
    if (log) log->set_level(base::log_level::debug);
  }
  std::shared_ptr<base::log_sink> log;
  host all;
};

/// Blocks signals on the calling thread, so that a thread which it starts has them blocked from its first instruction,
/// as have the workers and name lookups which that one starts. The application's own threads then get every signal.
class blocked_signals {
 public:
  blocked_signals() {
    sigset_t all;
    ::sigfillset(&all);
    // These go to the thread that caused them. Blocked, they would end the process without the application's handler.
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) ::sigdelset(&all, fault);
    ::pthread_sigmask(SIG_BLOCK, &all, &before_);
  }
  blocked_signals(const blocked_signals&) = delete;
  blocked_signals& operator=(const blocked_signals&) = delete;
  ~blocked_signals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_{};
};

class thread_of_its_own final : public rt::loop_thread {
 public:
  explicit thread_of_its_own(loop_thread_options chosen)
      : running_(std::make_shared<running>(std::move(chosen))), thread_([kept = running_] { kept->all.run(); }) {}

  ~thread_of_its_own() override {
    running_->all.stop();
    if (thread_.get_id() == std::this_thread::get_id()) {
      thread_.detach();
    } else {
      thread_.join();
    }
  }

  rt::world& world() override { return running_->all.core(0); }
  bool is_this_thread() const override { return thread_.get_id() == std::this_thread::get_id(); }

 private:
  std::shared_ptr<running> running_;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<rt::loop_thread> start_loop_thread(loop_thread_options chosen) {
  const blocked_signals inherited;
  return std::make_unique<thread_of_its_own>(std::move(chosen));
}

}  // namespace moldau::real_world
