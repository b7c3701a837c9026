#pragma once

#include <cstdint>
#include <ctime>
#include <memory>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/config/memory_plan.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"

namespace moldau::app {

/// Makes the allocator keep freed blocks for reuse, within the budget. Call it once, before the cores run.
void tune_allocator(std::int64_t budget_bytes, unsigned cores);

/// Returns freed memory to the system, exports the memory metrics, and warns when the process exceeds its budget.
/// Runs on `world`'s core. Destroy it after the host has stopped, and before the registry.
class memory_monitor {
 public:
  /// Without `warns`, as for the default budget, exceeding the budget shows only in the metrics.
  memory_monitor(rt::world& world, base::metrics& registry, const config::memory_plan& plan, bool warns);

 private:
  void schedule_check();
  void check();
  rt::task<void> trim();

  rt::world& world_;
  std::int64_t budget_bytes_;
  bool warns_;
  std::vector<std::unique_ptr<base::gauge>> planned_;
  std::unique_ptr<base::gauge> used_;
  std::unique_ptr<base::counter> trims_;
  std::unique_ptr<rt::timer> timer_;
  std::clock_t cpu_at_check_;
  rt::time_point trimmed_at_;
  std::int64_t used_after_trim_bytes_ = 0;
  bool was_busy_ = false;
};

}  // namespace moldau::app
