#include "broker/wiring/disk_watchdog.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "rt/file.hpp"
#include "rt/host_disks.hpp"

namespace moldau::broker {
namespace {

constexpr rt::duration watchdog_interval = std::chrono::seconds(1);
constexpr rt::duration stall_threshold = std::chrono::seconds(5);

}  // namespace

disk_watchdog::disk_watchdog(rt::world& world, base::metrics& registry, options chosen)
    : world_(world), options_(std::move(chosen)) {
  for (const std::string& path : options_.directories) {
    watched_directory& one = directories_.emplace_back();
    one.path = path;
    one.prefix = rt::join_path(path, "");
    one.waited_gauge =
        registry.make_gauge("moldau_log_directory_stalled_seconds",
                            "How long the oldest pending call to a directory's disk has waited", {{"directory", path}});
  }
}

void disk_watchdog::start() {
  timer_ = world_.post_at(world_.now() + watchdog_interval, [this] {
    const auto fired = std::move(timer_);
    start();
    check();
  });
}

const disk_watchdog::watched_directory* disk_watchdog::find(std::string_view path) const {
  const watched_directory* found = nullptr;
  for (const watched_directory& one : directories_) {
    const std::string_view prefix = one.prefix;
    if (!path.starts_with(prefix) && path != prefix.substr(0, prefix.size() - 1)) continue;
    if (found == nullptr || prefix.size() > found->prefix.size()) found = &one;
  }
  return found;
}

bool disk_watchdog::is_stalled(std::string_view path) const {
  const watched_directory* in = find(path);
  return in != nullptr && in->is_stalled.load(std::memory_order_relaxed);
}

bool disk_watchdog::is_hung(std::string_view path) const {
  const watched_directory* in = find(path);
  return in != nullptr && in->waited >= options_.timeout;
}

std::string disk_watchdog::describe_stall(std::string_view path) const {
  if (!is_stalled(path)) return {};
  const watched_directory& in = *find(path);
  return fmt::format("the disk of {} hangs: the call to {} hasn't returned for {} s", in.path, in.call,
                     in.waited / std::chrono::seconds(1));
}

void disk_watchdog::check() {
  const std::vector<rt::pending_file_call> calls = rt::host_disks::of(world_).pending_file_calls();
  // Counted in checks, not by the clock: after a pause of the process, every pending call would look old.
  const auto before = std::exchange(waited_, {});
  for (const rt::pending_file_call& call : calls) {
    const auto seen = before.find(call.id);
    waited_[call.id] = seen == before.end() ? rt::duration::zero() : seen->second + watchdog_interval;
  }
  for (watched_directory& one : directories_) {
    one.waited = {};
    for (const rt::pending_file_call& call : calls) {
      if (waited_.at(call.id) <= one.waited || find(call.path) != &one) continue;
      one.waited = waited_.at(call.id);
      one.call = fmt::format("{} {}", call.operation, call.path);
    }
    one.waited_gauge->set(std::chrono::duration<double>(one.waited).count());
    const bool is_stalled_now = one.waited >= std::min(stall_threshold, options_.timeout);
    if (one.is_stalled.exchange(is_stalled_now) != is_stalled_now) {
      world_.log().warn(
          "{}", is_stalled_now ? describe_stall(one.path) : fmt::format("the disk of {} responds again", one.path));
    }
  }
  for (const watched_directory& one : directories_) {
    if (one.waited >= options_.timeout) options_.on_hung(one.path, describe_stall(one.path));
  }
  options_.on_checked();
}

}  // namespace moldau::broker
