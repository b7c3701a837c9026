#include "core/real_world/cgroup.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace moldau::real_world {

std::string cgroup::read(std::string_view file) const {
  std::string line;
  std::ifstream in(fmt::format("{}/{}", directory, file));
  std::getline(in, line);
  return line;
}

std::vector<cgroup> cgroups_of(std::string_view controller, const std::string& root) {
  std::vector<cgroup> out;
  std::ifstream groups(root + "/proc/self/cgroup");
  // "0::/a/b" in version 2, "4:cpu,cpuacct:/a/b" in version 1.
  for (std::string line; std::getline(groups, line);) {
    const auto first = line.find(':');
    const auto second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const bool is_version_2 = controllers.empty();
    if (!is_version_2 && !fmt::format(",{},", controllers).contains(fmt::format(",{},", controller))) continue;
    const std::string mounted = fmt::format("{}/sys/fs/cgroup/{}", root, is_version_2 ? "" : controller);
    // A container's own group may be the first that it sees, whatever its path.
    for (std::filesystem::path group = line.substr(second + 1);; group = group.parent_path()) {
      out.push_back({.directory = mounted + group.string(), .is_version_2 = is_version_2});
      if (!group.has_relative_path()) break;
    }
  }
  return out;
}

std::optional<std::int64_t> memory_limit(const std::string& root) {
  // Without a limit, version 2 says "max", and version 1 gives a number near 2^63.
  constexpr std::int64_t unlimited_bytes = std::int64_t{1} << 62U;
  std::int64_t lowest = unlimited_bytes;
  const auto apply = [&](const std::string& text) {
    std::istringstream in(text);
    if (std::int64_t bytes = 0; in >> bytes && bytes > 0) lowest = std::min(lowest, bytes);
  };
  for (const cgroup& group : cgroups_of("memory", root)) {
    if (group.is_version_2) {
      apply(group.read("memory.max"));
      apply(group.read("memory.high"));
    } else {
      apply(group.read("memory.limit_in_bytes"));
      // A container doesn't see the groups above its own, but this line has their lowest limit.
      std::ifstream statistics(group.directory + "/memory.stat");
      for (std::string name, value; statistics >> name >> value;) {
        if (name == "hierarchical_memory_limit") apply(value);
      }
    }
  }
  return lowest < unlimited_bytes ? std::optional(lowest) : std::nullopt;
}

}  // namespace moldau::real_world
