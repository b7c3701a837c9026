#include "decompression.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <fstream>

#include "core/real_world/cgroup.hpp"
#include "core/wire/decompression_limit.hpp"
#include "core/wire/decompression_refresh.hpp"

namespace moldau::app {
namespace {

constexpr std::chrono::milliseconds limit_refresh_interval{100};
/// Ordinary batches must not fail because memory is short for a moment.
constexpr std::uint64_t ordinary_batch_bytes = std::uint64_t{16} << 20U;

/// A buffer grows by copying, and its reader copies the records again.
std::uint64_t batch_share_of(std::uint64_t limit_bytes, std::uint64_t used_bytes) {
  const std::uint64_t free_bytes = limit_bytes - std::min(limit_bytes, used_bytes);
  return std::min(limit_bytes / 8, std::max(free_bytes / 4, ordinary_batch_bytes));
}

void apply_memory_limits() {
  // In pages. They stay 0 without /proc.
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::uint64_t unused = 0;
  std::uint64_t data = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> shared >> unused >> unused >> data;
  const auto page_bytes = static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
  const auto group_limit = static_cast<std::uint64_t>(real_world::memory_limit().value_or(INT64_MAX));
  std::uint64_t bytes = batch_share_of(group_limit, (resident - std::min(resident, shared)) * page_bytes);
  if (rlimit limit{}; getrlimit(RLIMIT_DATA, &limit) == 0)
    bytes = std::min(bytes, batch_share_of(limit.rlim_cur, data * page_bytes));
  if (rlimit limit{}; getrlimit(RLIMIT_AS, &limit) == 0)
    bytes = std::min(bytes, batch_share_of(limit.rlim_cur, mapped * page_bytes));
  wire::decompressed_bytes_max = bytes;
}

void apply_memory_limits_if_due() {
  static std::atomic<std::chrono::steady_clock::time_point> due;
  const auto now = std::chrono::steady_clock::now();
  if (now < due.load(std::memory_order_relaxed)) return;
  apply_memory_limits();
  due = now + limit_refresh_interval;
}

}  // namespace

void limit_decompression() {
  apply_memory_limits();
  wire::refresh_decompression_limit = &apply_memory_limits_if_due;
}

}  // namespace moldau::app
