#include "server/storage/parallel_jobs.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "core/rt/spawn.hpp"

namespace moldau::storage {
namespace {

constexpr std::size_t parallel_workers = 8;
/// Handing a job to a worker costs about as much as a few file calls.
constexpr std::size_t parallel_calls_per_job_max = 32;

struct parallel_run {
  rt::world& world;
  const std::function<result<void>(std::size_t)>& job;
  std::size_t count = 0;
  /// Workers take one index at a time, so that a slow call holds up no other.
  std::atomic<std::size_t> next = 0;
  result<void> outcome = {};

  rt::task<void> work() {
    const std::size_t step = std::clamp<std::size_t>(count / parallel_workers, 1, parallel_calls_per_job_max);
    while (outcome && next < count) {
      auto done = co_await world.offload([this, step]() -> result<void> {
        for (std::size_t calls = 0; calls < step; ++calls) {
          if (const std::size_t index = next++; index < count) MOLDAU_TRY(job(index));
        }
        return {};
      });
      if (outcome) outcome = std::move(done);
    }
  }
};

}  // namespace

rt::task<result<void>> run_in_parallel(rt::world& world, std::size_t count,
                                       std::function<result<void>(std::size_t index)> job) {
  parallel_run run{.world = world, .job = job, .count = count};
  rt::gate workers;
  for (std::size_t i = 0; i < std::min(count, parallel_workers); ++i) workers.spawn(run.work());
  co_await workers.drained();
  co_return std::move(run.outcome);
}

}  // namespace moldau::storage
