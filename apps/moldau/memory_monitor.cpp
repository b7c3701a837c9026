#include "memory_monitor.hpp"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <fstream>
#include <new>
#include <utility>

#include "core/bytes/frame_pooling.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::app {
namespace {

constexpr auto memory_check_interval = std::chrono::seconds(2);
/// A trim under load costs page faults, so it is rare.
constexpr auto busy_trim_interval = std::chrono::minutes(1);
/// Processor time between two checks from which the node counts as busy: 5 % of one core.
constexpr std::clock_t busy_cpu_time = CLOCKS_PER_SEC / 10;
/// Less growth than this isn't worth a trim.
constexpr std::int64_t trim_growth_bytes_min = std::int64_t{2} << 20U;

/// Resident memory without mapped files, which the kernel can drop; 0 without /proc.
std::int64_t anonymous_bytes() {
  std::ifstream pages("/proc/self/statm");
  std::int64_t mapped = 0;
  std::int64_t resident = 0;
  std::int64_t of_files = 0;
  pages >> mapped >> resident >> of_files;
  return (resident - of_files) * ::sysconf(_SC_PAGESIZE);
}

/// Each core has an arena of its own, which may keep this much free memory at its top.
int trim_threshold_bytes(std::int64_t budget_bytes, unsigned cores) {
  constexpr std::int64_t kept_bytes_max = std::int64_t{32} << 20U;
  return static_cast<int>(std::min(kept_bytes_max, budget_bytes / 4 / cores));
}

/// `malloc_trim` skips the top of a thread's arena. That is trimmed only when a block of 64 KiB or more is freed.
rt::task<void> trim_own_arena() {
  constexpr std::size_t block_bytes = std::size_t{128} << 10U;
  // Volatile, or the compiler would remove the pair.
  void* volatile const block = ::operator new(block_bytes);
  ::operator delete(block);
  co_return;
}

}  // namespace

void tune_allocator(std::int64_t budget_bytes, unsigned cores) {
  // By default, malloc returns large buffers at once, and the next request pays a page fault for each 4 KiB.
  constexpr std::int64_t mapped_bytes_min = std::int64_t{16} << 20U;
  ::mallopt(M_MMAP_THRESHOLD, static_cast<int>(std::min(mapped_bytes_min, budget_bytes / 16)));
  ::mallopt(M_TRIM_THRESHOLD, trim_threshold_bytes(budget_bytes, cores));
  bytes::disable_frame_pooling();
}

memory_monitor::memory_monitor(rt::world& world, base::metrics& registry, const config::memory_plan& plan, bool warns)
    : world_(world),
      budget_bytes_(plan.budget_bytes),
      warns_(warns),
      used_(registry.make_gauge("moldau_memory_used_bytes", "Resident memory, without mapped files")),
      trims_(registry.make_counter("moldau_memory_trims_total", "Times that freed memory was returned to the system")),
      cpu_at_check_(std::clock()),
      trimmed_at_(world.now()) {
  planned_.push_back(registry.make_gauge("moldau_memory_budget_bytes", "The node's memory budget"));
  planned_.back()->set(static_cast<double>(plan.budget_bytes));
  for (const auto& [part, size_bytes] :
       {std::pair{"requests", plan.request_bytes}, std::pair{"responses", plan.request_bytes},
        std::pair{"tail_cache", plan.tail_cache_bytes}, std::pair{"replication", plan.replication_bytes},
        std::pair{"cleaner", plan.cleaner_bytes}, std::pair{"tls", plan.tls_bytes}}) {
    planned_.push_back(
        registry.make_gauge("moldau_memory_planned_bytes", "A part's size at the start", {{"part", part}}));
    planned_.back()->set(static_cast<double>(size_bytes));
  }
  if (const std::int64_t tiering = plan.tiering_cache_bytes + plan.tiering_upload_bytes; tiering > 0) {
    planned_.push_back(
        registry.make_gauge("moldau_memory_planned_bytes", "A part's size at the start", {{"part", "tiering"}}));
    planned_.back()->set(static_cast<double>(tiering));
  }
  used_->set(static_cast<double>(anonymous_bytes()));
  schedule_check();
}

void memory_monitor::schedule_check() {
  timer_ = world_.post_at(world_.now() + memory_check_interval, [this] { check(); });
}

void memory_monitor::check() {
  const std::int64_t used_bytes = anonymous_bytes();
  used_->set(static_cast<double>(used_bytes));
  const std::clock_t cpu = std::clock();
  const bool is_busy = cpu - std::exchange(cpu_at_check_, cpu) >= busy_cpu_time;
  const bool has_grown = used_bytes - used_after_trim_bytes_ >= trim_growth_bytes_min;
  const bool is_short = used_bytes > budget_bytes_ / 4 * 3;
  const bool is_due =
      is_busy ? (has_grown && is_short) || world_.now() - trimmed_at_ >= busy_trim_interval : has_grown || was_busy_;
  was_busy_ = is_busy;
  if (is_due) {
    rt::spawn(trim());
  } else {
    used_after_trim_bytes_ = std::min(used_after_trim_bytes_, used_bytes);
    schedule_check();
  }
}

rt::task<void> memory_monitor::trim() {
  ::mallopt(M_TRIM_THRESHOLD, 0);
  for (unsigned core = 0; core < world_.core_count(); ++core) {
    co_await world_.call_on(core, [] { return trim_own_arena(); });
  }
  ::mallopt(M_TRIM_THRESHOLD, trim_threshold_bytes(budget_bytes_, world_.core_count()));
  co_await world_.offload([] { ::malloc_trim(0); });
  trims_->add();
  trimmed_at_ = world_.now();
  used_after_trim_bytes_ = anonymous_bytes();
  used_->set(static_cast<double>(used_after_trim_bytes_));
  if (used_after_trim_bytes_ > budget_bytes_ && std::exchange(warns_, false)) {
    world_.log().named("memory").warn(
        "this node uses {} MiB, more than its memory budget of {} MiB. Partitions, connections, groups and large "
        "requests take memory that the budget can't limit. Give the node more memory",
        used_after_trim_bytes_ >> 20U, budget_bytes_ >> 20U);
  }
  schedule_check();
}

}  // namespace moldau::app
