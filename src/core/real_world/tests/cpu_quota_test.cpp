#include "core/real_world/cpu_quota.hpp"

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include "core/real_world/cgroup.hpp"
#include "core/real_world/tests/support.hpp"

namespace moldau::real_world {
namespace {

/// A machine's /proc and /sys as far as they tell of control groups.
struct CpuQuota : testing::Test {
  temporary_directory root;

  void put(const std::string& path, const std::string& line) {
    const std::filesystem::path file = root / path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << line << "\n";
  }
};

TEST_F(CpuQuota, OfAContainerIsThatOfTheFirstGroupItSees) {
  put("proc/self/cgroup", "0::/");
  put("sys/fs/cgroup/cpu.max", "200000 100000");
  EXPECT_EQ(cpu_quota(root.path()), 2U);
  put("sys/fs/cgroup/cpu.max", "250000 100000");
  EXPECT_EQ(cpu_quota(root.path()), 3U) << "half a CPU is work for a loop too";
}

TEST_F(CpuQuota, IsTheLeastOfAllGroupsAbove) {
  put("proc/self/cgroup", "0::/system.slice/moldau.service");
  put("sys/fs/cgroup/system.slice/moldau.service/cpu.max", "800000 100000");
  put("sys/fs/cgroup/system.slice/cpu.max", "400000 100000");
  EXPECT_EQ(cpu_quota(root.path()), 4U);
}

TEST_F(CpuQuota, IsFoundInTheFirstVersionOfControlGroups) {
  put("proc/self/cgroup", "5:cpuset:/\n4:cpu,cpuacct:/docker/0123\n0::/");
  put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000");
  put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(cpu_quota(root.path()), 1U);
}

TEST_F(CpuQuota, IsNoneWhereNothingIsLimited) {
  EXPECT_EQ(cpu_quota(root.path()), std::nullopt);
  put("proc/self/cgroup", "4:cpu,cpuacct:/\n0::/a");
  EXPECT_EQ(cpu_quota(root.path()), std::nullopt);
  put("sys/fs/cgroup/a/cpu.max", "max 100000");
  put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1");
  put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(cpu_quota(root.path()), std::nullopt);
}

using MemoryLimit = CpuQuota;

TEST_F(MemoryLimit, IsTheLowestOfAllGroupsAbove) {
  put("proc/self/cgroup", "0::/system.slice/moldau.service");
  put("sys/fs/cgroup/system.slice/moldau.service/memory.max", "max");
  EXPECT_EQ(memory_limit(root.path()), std::nullopt);
  put("sys/fs/cgroup/system.slice/memory.max", "8589934592");
  EXPECT_EQ(memory_limit(root.path()), 8'589'934'592);
  put("sys/fs/cgroup/system.slice/moldau.service/memory.high", "268435456");
  EXPECT_EQ(memory_limit(root.path()), 268'435'456);
}

TEST_F(MemoryLimit, IncludesAHiddenParentGroupInTheFirstVersion) {
  put("proc/self/cgroup", "5:memory:/task/0123");
  put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  put("sys/fs/cgroup/memory/memory.stat", "cache 4096\nhierarchical_memory_limit 268435456\ntotal_cache 4096");
  EXPECT_EQ(memory_limit(root.path()), 268'435'456);
}

TEST_F(MemoryLimit, IsFoundInTheFirstVersionOfControlGroups) {
  put("proc/self/cgroup", "5:memory:/docker/0123\n0::/");
  put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(memory_limit(root.path()), std::nullopt);
  put("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456");
  EXPECT_EQ(memory_limit(root.path()), 268'435'456);
}

}  // namespace
}  // namespace moldau::real_world
