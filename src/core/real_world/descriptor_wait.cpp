#include "core/real_world/descriptor_wait.hpp"

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "core/real_world/system_error.hpp"
#include "core/rt/owning_core.hpp"

namespace moldau::real_world {
namespace {

using wait_clock = std::chrono::steady_clock;

constexpr auto descriptor_retry_interval = std::chrono::milliseconds(20);
constexpr auto descriptor_report_interval = std::chrono::minutes(1);

struct descriptor_waits {
  std::mutex mutex;
  std::condition_variable changed;
  base::logger log;
  wait_clock::time_point allowed_until = wait_clock::time_point::min();
  wait_clock::time_point report_due = wait_clock::time_point::min();
  bool is_reported = false;
  unsigned waiting = 0;
};

descriptor_waits& process_waits() {
  // Never destroyed: a worker may still be waiting when the process exits.
  static auto* const waits = new descriptor_waits;
  return *waits;
}

bool lacks_descriptor(int number) {
  return number == EMFILE || number == ENFILE;
}

/// A core must not wait: it closes the connections that free descriptors.
bool runs_on_a_core() {
  const rt::owning_core caller;
  const rt::owning_core::scope no_core(nullptr);
  return !caller.is_current();
}

}  // namespace

void begin_descriptor_waits(base::logger log) {
  descriptor_waits& waits = process_waits();
  const std::lock_guard held(waits.mutex);
  waits.log = log;
  waits.allowed_until = wait_clock::time_point::max();
}

void end_descriptor_waits(std::chrono::milliseconds grace) {
  descriptor_waits& waits = process_waits();
  const std::lock_guard held(waits.mutex);
  waits.allowed_until = std::min(waits.allowed_until, wait_clock::now() + grace);
  waits.changed.notify_all();
}

bool is_descriptor_awaited() {
  descriptor_waits& waits = process_waits();
  const std::lock_guard held(waits.mutex);
  return waits.waiting > 0;
}

int await_descriptor(std::string_view path, const std::function<int()>& attempt) {
  int number = attempt();
  // The metrics read /proc, and are needed most during a shortage.
  if (!lacks_descriptor(number) || runs_on_a_core() || path.starts_with("/proc/")) return number;
  descriptor_waits& waits = process_waits();
  std::unique_lock held(waits.mutex);
  ++waits.waiting;
  while (lacks_descriptor(number) && wait_clock::now() < waits.allowed_until) {
    if (wait_clock::now() >= waits.report_due) {
      waits.report_due = wait_clock::now() + descriptor_report_interval;
      waits.is_reported = true;
      waits.log.error("{}. Writes wait until a descriptor is free: raise the limit, or close connections",
                      file_error("open", path, number).error().message);
    }
    waits.changed.wait_for(held, descriptor_retry_interval);
    held.unlock();
    number = attempt();
    held.lock();
  }
  if (--waits.waiting == 0 && !lacks_descriptor(number) && std::exchange(waits.is_reported, false)) {
    waits.log.warn("file descriptors are free again, and writes go on");
  }
  return number;
}

}  // namespace moldau::real_world
