#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/host_disks.hpp"
#include "core/rt/world.hpp"

namespace moldau::broker {

/// Notices disks that hang without an error, by looking at the host's pending file calls every second.
///
/// A directory is stalled while one call has waited for five seconds, and hung after `options::timeout`. A job of many
/// calls may take any time, and a pause of the whole process doesn't count. It never touches a disk itself.
///
/// Only the time in which the device completes no write counts. A disk that makes a call wait for five seconds while it
/// keeps writing is merely slow.
///
/// Lives on core 0; `is_stalled` and `is_crawling` may be called on any core.
class disk_watchdog {
 public:
  struct options {
    std::vector<std::string> directories;
    rt::duration timeout{};
    /// Called at every check for each hung directory, with a sentence.
    std::function<void(const std::string& directory, const std::string& why)> on_hung;
    /// Called after every check.
    std::function<void()> on_checked;
  };

  disk_watchdog(rt::world& world, base::metrics& registry, options chosen);

  void start();
  void stop() { timer_.reset(); }
  /// Names the directory's `rt::file_system_info::id`. Until then, its device's progress is unknown.
  void set_device(std::string_view directory, const std::string& file_system_id);

  /// `path` is a directory, or lies below one.
  [[nodiscard]] bool is_stalled(std::string_view path) const;
  /// As `directory_health` has found (`crawl_detector`).
  [[nodiscard]] bool is_crawling(std::string_view path) const;
  void set_crawling(std::string_view directory, bool is_crawling);
  [[nodiscard]] bool is_hung(std::string_view path) const;
  /// A sentence; empty unless the directory is stalled.
  [[nodiscard]] std::string describe_stall(std::string_view path) const;
  /// A sentence; empty unless the directory's disk was slow in the last ten seconds.
  [[nodiscard]] std::string describe_slowness(std::string_view path) const;

 private:
  struct call_age {
    rt::duration total{};
    rt::duration without_progress{};
  };
  struct watched_directory {
    std::string path;
    /// The path with a trailing slash.
    std::string prefix;
    std::atomic<bool> is_stalled = false;
    std::atomic<bool> is_crawling = false;
    std::string file_system_id;
    /// At the last check, if a call was pending then.
    std::optional<std::uint64_t> device_writes;
    int slow_checks_left = 0;
    /// The longest time that a pending call has waited without progress.
    rt::duration waited{};
    std::string call;
    std::unique_ptr<base::gauge> waited_gauge;
  };

  /// The innermost directory that holds `path`; null if there is none.
  [[nodiscard]] const watched_directory* find(std::string_view path) const;
  void check();
  /// `calls` are those of this directory.
  void check_directory(watched_directory& one, const std::vector<rt::pending_file_call>& calls);
  /// Whether the calls wait behind writes that the device keeps completing.
  [[nodiscard]] bool check_progress(watched_directory& one, const std::vector<rt::pending_file_call>& calls);

  rt::world& world_;
  options options_;
  std::deque<watched_directory> directories_;
  /// How long each pending call has been seen, by its id.
  std::map<std::uint64_t, call_age> ages_;
  std::unique_ptr<rt::timer> timer_;
};

}  // namespace moldau::broker
