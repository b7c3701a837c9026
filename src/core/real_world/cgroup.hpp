#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Reads this process's control groups, in version 1 or 2. /proc and /sys are looked for in `root`.
namespace moldau::real_world {

struct cgroup {
  std::string directory;
  bool is_version_2 = false;

  /// The first line of one of the group's files; empty if there is no such file.
  [[nodiscard]] std::string read(std::string_view file) const;
};

/// The process's groups for a controller such as "cpu", and all groups above them, whose limits apply too.
[[nodiscard]] std::vector<cgroup> cgroups_of(std::string_view controller, const std::string& root);

/// The lowest memory limit in bytes (`docker run --memory`, a limit of Kubernetes, MemoryMax or MemoryHigh of systemd);
/// nothing if no group sets one.
[[nodiscard]] std::optional<std::int64_t> memory_limit(const std::string& root = {});

}  // namespace moldau::real_world
