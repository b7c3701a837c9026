#include "streams/state/exit_hook.hpp"

#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <mutex>
#include <utility>
#include <vector>

namespace moldau::streams {
namespace {

struct exit_hook_list {
  std::atomic<pid_t> process = 0;
  std::mutex mutex;
  std::vector<exit_hook::weak_type> hooks;
};

/// Never destroyed, since it is used at exit.
exit_hook_list& exit_hooks() {
  static auto* const list = new exit_hook_list();
  return *list;
}

void run_exit_hooks() {
  exit_hook_list& list = exit_hooks();
  if (list.process != ::getpid()) return;
  std::vector<exit_hook::weak_type> hooks;
  {
    const std::lock_guard held(list.mutex);
    hooks.swap(list.hooks);
  }
  for (const exit_hook::weak_type& each : hooks) {
    if (const exit_hook work = each.lock()) (*work)();
  }
}

/// `exit` destroys its caller's thread-local objects before any static one. For the main thread that is earlier than
/// `atexit` can promise, since RocksDB and the user's functions may make further statics at any time.
struct main_thread_watch {
  ~main_thread_watch() { run_exit_hooks(); }
};

[[maybe_unused]] const bool watches_main_thread = [] {
  // Another thread may load the library, and end long before the program.
  if (::syscall(SYS_gettid) != ::getpid()) return false;  // glibc 2.28 has no gettid.
  thread_local const main_thread_watch watch;
  return true;
}();

}  // namespace

exit_hook call_at_exit(std::function<void()> work) {
  auto out = std::make_shared<const std::function<void()>>(std::move(work));
  exit_hook_list& list = exit_hooks();
  const std::lock_guard held(list.mutex);
  // The parent's applications have no threads here.
  if (list.process.exchange(::getpid()) != ::getpid()) list.hooks.clear();
  std::erase_if(list.hooks, [](const exit_hook::weak_type& each) { return each.expired(); });
  list.hooks.emplace_back(out);
  return out;
}

void note_database_use() {
  // For an `exit` on another thread. The first databases make the statics that closing needs.
  [[maybe_unused]] static const int registered = std::atexit(run_exit_hooks);
}

}  // namespace moldau::streams
