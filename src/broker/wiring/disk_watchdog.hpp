#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.hpp"
#include "rt/world.hpp"

namespace moldau::broker {

/// Notices disks that hang without an error, by looking at the host's pending file calls every second.
///
/// A directory is stalled while one call has waited for five seconds, and hung after `options::timeout`. A job of many
/// calls may take any time, and a pause of the whole process doesn't count. It never touches a disk itself.
///
/// Lives on core 0; `is_stalled` may be called on any core.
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

  /// `path` is a directory, or lies below one.
  [[nodiscard]] bool is_stalled(std::string_view path) const;
  [[nodiscard]] bool is_hung(std::string_view path) const;
  /// A sentence; empty unless the directory is stalled.
  [[nodiscard]] std::string describe_stall(std::string_view path) const;

 private:
  struct watched_directory {
    std::string path;
    /// The path with a trailing slash.
    std::string prefix;
    std::atomic<bool> is_stalled = false;
    /// Of its oldest pending call.
    rt::duration waited{};
    std::string call;
    std::unique_ptr<base::gauge> waited_gauge;
  };

  /// The innermost directory that holds `path`; null if there is none.
  [[nodiscard]] const watched_directory* find(std::string_view path) const;
  void check();

  rt::world& world_;
  options options_;
  std::deque<watched_directory> directories_;
  /// How long each pending call has been seen, by its id.
  std::map<std::uint64_t, rt::duration> waited_;
  std::unique_ptr<rt::timer> timer_;
};

}  // namespace moldau::broker
