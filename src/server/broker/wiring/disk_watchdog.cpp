#include "server/broker/wiring/disk_watchdog.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "core/rt/file.hpp"
#include "core/rt/host_disks.hpp"

namespace moldau::broker {
namespace {

constexpr rt::duration watchdog_interval = std::chrono::seconds(1);
constexpr rt::duration stall_threshold = std::chrono::seconds(5);
/// A disk counts as slow until the next call can have proved slow too.
constexpr int slow_report_checks = 10;

}  // namespace

disk_watchdog::disk_watchdog(rt::world& world, base::metrics& registry, options chosen)
    : world_(world), options_(std::move(chosen)) {
  for (const std::string& path : options_.directories) {
    watched_directory& one = directories_.emplace_back();
    one.path = path;
    one.prefix = rt::join_path(path, "");
    one.waited_gauge = registry.make_gauge(
        "moldau_log_directory_stalled_seconds",
        "How long a pending call to a directory's disk has waited without a completed write", {{"directory", path}});
  }
}

void disk_watchdog::start() {
  timer_ = world_.post_at(world_.now() + watchdog_interval, [this] {
    const auto fired = std::move(timer_);
    start();
    check();
  });
}

void disk_watchdog::set_device(std::string_view directory, const std::string& file_system_id) {
  for (watched_directory& one : directories_) {
    if (one.path == directory) one.file_system_id = file_system_id;
  }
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

bool disk_watchdog::is_crawling(std::string_view path) const {
  const watched_directory* in = find(path);
  return in != nullptr && in->is_crawling.load(std::memory_order_relaxed);
}

void disk_watchdog::set_crawling(std::string_view directory, bool is_crawling) {
  for (watched_directory& one : directories_) {
    if (one.path == directory) one.is_crawling = is_crawling;
  }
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

std::string disk_watchdog::describe_slowness(std::string_view path) const {
  const watched_directory* in = find(path);
  if (in == nullptr || in->slow_checks_left == 0) return {};
  return fmt::format(
      "the disk of {} is slow: it keeps writing, but calls wait more than {} s. Look for other programs that use the "
      "disk, or lower the load",
      in->path, stall_threshold / std::chrono::seconds(1));
}

bool disk_watchdog::check_progress(watched_directory& one, const std::vector<rt::pending_file_call>& calls) {
  const auto before = std::exchange(one.device_writes, std::nullopt);
  if (calls.empty()) return false;
  one.device_writes = rt::host_disks::of(world_).count_device_writes(one.file_system_id);
  // A read that hangs while writes pass it isn't waiting for them.
  const auto is_waiting_write = [&](const rt::pending_file_call& call) {
    return call.operation != "read" && ages_.at(call.id).total > rt::duration::zero();
  };
  return before && one.device_writes && before != one.device_writes && std::ranges::any_of(calls, is_waiting_write);
}

void disk_watchdog::check_directory(watched_directory& one, const std::vector<rt::pending_file_call>& calls) {
  const bool has_progress = check_progress(one, calls);
  const bool was_slow = one.slow_checks_left > 0;
  if (was_slow) --one.slow_checks_left;
  one.waited = {};
  for (const rt::pending_file_call& call : calls) {
    call_age& age = ages_.at(call.id);
    if (has_progress) age.without_progress = {};
    if (age.total >= stall_threshold && age.without_progress < std::min(age.total, stall_threshold)) {
      one.slow_checks_left = slow_report_checks;
    }
    if (age.without_progress <= one.waited) continue;
    one.waited = age.without_progress;
    one.call = fmt::format("{} {}", call.operation, call.path);
  }
  one.waited_gauge->set(std::chrono::duration<double>(one.waited).count());
  const bool is_stalled_now = one.waited >= std::min(stall_threshold, options_.timeout);
  if (one.is_stalled.exchange(is_stalled_now) != is_stalled_now) {
    world_.log().warn(
        "{}", is_stalled_now ? describe_stall(one.path) : fmt::format("the disk of {} responds again", one.path));
  }
  if (!was_slow && one.slow_checks_left > 0) world_.log().warn("{}", describe_slowness(one.path));
  if (was_slow && one.slow_checks_left == 0 && !is_stalled_now) {
    world_.log().warn("the disk of {} is no longer slow", one.path);
  }
}

void disk_watchdog::check() {
  const std::vector<rt::pending_file_call> calls = rt::host_disks::of(world_).pending_file_calls();
  // Counted in checks, not by the clock: after a pause of the process, every pending call would look old.
  const auto before = std::exchange(ages_, {});
  for (const rt::pending_file_call& call : calls) {
    call_age& age = ages_[call.id];
    if (const auto seen = before.find(call.id); seen != before.end()) {
      age = {seen->second.total + watchdog_interval, seen->second.without_progress + watchdog_interval};
    }
  }
  for (watched_directory& one : directories_) {
    std::vector<rt::pending_file_call> own;
    std::ranges::copy_if(calls, std::back_inserter(own), [&](const auto& call) { return find(call.path) == &one; });
    check_directory(one, own);
  }
  for (const watched_directory& one : directories_) {
    if (one.waited >= options_.timeout) options_.on_hung(one.path, describe_stall(one.path));
  }
  options_.on_checked();
}

}  // namespace moldau::broker
