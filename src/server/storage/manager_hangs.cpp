// Keeps a hung disk from blocking the work that the log directories share: checkpoints, retention, compaction, and the
// creation and removal of logs.
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "core/rt/completion.hpp"
#include "core/rt/host_disks.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/manager_internal.hpp"

namespace moldau::storage {

struct log_manager::disk_wait {
  std::size_t directory = 0;
  std::optional<std::size_t> other;
  bool ends_when_stalled = false;
  rt::completion<result<void>> done;
};

namespace {

std::unexpected<error> hung_disk_error() {
  return fail(errc::kafka_storage_error, "the disk of its log directory hangs");
}

}  // namespace

bool log_manager::is_hung(std::size_t index) const {
  return directories_[index]->hung;
}

std::optional<rt::time_point> log_manager::oldest_sync_start(std::size_t index) const {
  return directories_[index]->scheduler.oldest_sync_start();
}

const directory_load& log_manager::load_of(std::size_t index) const {
  return directories_[index]->load;
}

bool log_manager::is_stalled(std::size_t index) const {
  return options_.is_stalled && options_.is_stalled(directories_[index]->path);
}

void log_manager::mark_hung(std::size_t index, const error& why) {
  MOLDAU_ASSERT(can_spare(index));
  if (is_destroying_cores_) return;
  fail_directory(index, why);
  if (!directories_[index]->hung.exchange(true)) end_blocked_waits();
}

result<void> log_manager::check_wait(const disk_wait& wait) const {
  if (is_hung(wait.directory) || (wait.other && is_hung(*wait.other))) return hung_disk_error();
  if (wait.ends_when_stalled && is_stalled(wait.directory)) return fail(errc::would_block, "its disk is stalled");
  return {};
}

void log_manager::end_blocked_waits() {
  std::vector<std::shared_ptr<disk_wait>> ended;
  std::erase_if(disk_waits_, [&](const auto& entry) {
    if (check_wait(*entry.second)) return false;
    ended.push_back(entry.second);
    return true;
  });
  for (const auto& wait : ended) wait->done.set(check_wait(*wait));
}

rt::task<result<void>> log_manager::unless_hung(std::size_t directory, disk_task work,
                                                std::optional<std::size_t> other) {
  // The only directory can't be spared.
  if (directories_.size() == 1) co_return co_await work();
  co_return co_await await_disk(std::make_shared<disk_wait>(directory, other, false), std::move(work));
}

rt::task<result<void>> log_manager::unless_stalled(std::size_t directory, disk_task work) {
  if (directories_.size() == 1) co_return co_await work();
  co_return co_await await_disk(std::make_shared<disk_wait>(directory, std::nullopt, true), std::move(work));
}

rt::task<result<void>> log_manager::await_disk(std::shared_ptr<disk_wait> wait, disk_task work) {
  const std::uint64_t id = next_disk_wait_++;
  if (auto may_wait = check_wait(*wait); may_wait) {
    disk_waits_.emplace(id, wait);
  } else {
    wait->done.set(std::move(may_wait));
  }
  disk_tasks_.spawn([](log_manager& self, std::uint64_t wait_id, disk_task owned) -> rt::task<void> {
    auto outcome = co_await owned();
    if (const auto waiting = self.disk_waits_.extract(wait_id)) waiting.mapped()->done.set(std::move(outcome));
  }(*this, id, std::move(work)));
  co_return co_await wait->done;
}

rt::task<result<void>> log_manager::run_on_workers(rt::worker_group& workers, disk_job job) {
  rt::worker_group_world view(world_, workers);
  co_return co_await view.offload([&] { return job(); });
}

rt::task<result<void>> log_manager::run_on_disk(std::size_t directory, disk_job job) {
  if (is_hung(directory)) co_return hung_disk_error();
  co_return co_await unless_hung(directory, [this, directory, owned = std::move(job)]() mutable {
    return run_on_workers(directories_[directory]->workers, std::move(owned));
  });
}

}  // namespace moldau::storage
