#include "client/loop_thread.hpp"

#include <pthread.h>

#include <atomic>
#include <string>
#include <utility>

#include "client/cluster/security.hpp"
#include "client/guarded_log.hpp"
#include "client/runtime.hpp"
#include "core/real_world/loop_thread.hpp"
#include "core/real_world/posix_file_system.hpp"
#include "core/real_world/signal_safe_post.hpp"

namespace moldau::client {
namespace {

class function_log final : public base::log_sink {
 public:
  explicit function_log(std::function<void(log_severity, std::string_view)> to) : to_(guarded_log(std::move(to))) {}

  void write(base::log_level level, std::string_view component, std::string_view message) override {
    if (!to_) return;
    const auto severity = level >= base::log_level::error  ? log_severity::error
                          : level == base::log_level::warn ? log_severity::warn
                          : level == base::log_level::info ? log_severity::info
                                                           : log_severity::debug;
    to_(severity, std::string(component) + ": " + std::string(message));
  }

 private:
  std::function<void(log_severity, std::string_view)> to_;
};

/// How often the process that this one came from has been forked. Asked with every record, so no system call.
constinit std::atomic<std::int64_t> forks = 0;
[[maybe_unused]] const int watched =
    ::pthread_atfork(nullptr, nullptr, [] { forks.fetch_add(1, std::memory_order_relaxed); });

}  // namespace

std::unique_ptr<rt::loop_thread> make_loop_thread(std::function<void(log_severity, std::string_view)> log) {
  return real_world::start_loop_thread({.workers = 2, .log = std::make_shared<function_log>(std::move(log))});
}

std::move_only_function<void() const> make_signal_safe_post(rt::world& world, rt::work work) {
  return real_world::make_signal_safe_post(world, std::move(work));
}

rt::file_system& real_files() {
  // Never destroyed: a global client may read its certificates while it closes at exit.
  static auto* const files = new real_world::posix_file_system;
  return *files;
}

std::int64_t this_process() {
  return forks.load(std::memory_order_relaxed);
}

}  // namespace moldau::client
