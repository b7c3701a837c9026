#include "core/real_world/cpu_quota.hpp"

#include <algorithm>
#include <cstdint>
#include <sstream>

#include "core/real_world/cgroup.hpp"

namespace moldau::real_world {
namespace {

/// From "150000 100000", microseconds of work in each so many; nothing from "max 100000", "-1 100000" and "".
std::optional<unsigned> parse(const std::string& quota_and_period) {
  std::istringstream in(quota_and_period);
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (!(in >> quota >> period) || quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<unsigned>((quota + period - 1) / period);
}

/// What one group allows, in the files of version 1 or 2.
std::optional<unsigned> quota_of(const cgroup& group) {
  if (group.is_version_2) return parse(group.read("cpu.max"));
  return parse(group.read("cpu.cfs_quota_us") + " " + group.read("cpu.cfs_period_us"));
}

}  // namespace

std::optional<unsigned> cpu_quota(const std::string& root) {
  std::optional<unsigned> least;
  for (const cgroup& group : cgroups_of("cpu", root)) {
    if (const auto allowed = quota_of(group)) least = std::min(least.value_or(*allowed), *allowed);
  }
  return least;
}

}  // namespace moldau::real_world
