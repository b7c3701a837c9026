#include "server/coord/streams/sticky_assignor.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::coord {
namespace {

/// The threads' numbers of tasks, with a quick way to the least loaded thread.
class thread_loads {
 public:
  explicit thread_loads(std::span<const assignable_thread> threads) {
    std::map<std::string_view, std::size_t> processes;
    for (const assignable_thread& thread : threads) {
      const std::size_t process = processes.emplace(thread.process, processes.size()).first->second;
      by_process_.resize(processes.size());
      process_of_.push_back(process);
      loads_.push_back({.tasks = 0, .rank = by_process_[process].size(), .thread = loads_.size()});
      by_process_[process].insert(loads_.back());
    }
    for (const auto& process : by_process_) least_of_each_.insert(*process.begin());
  }

  [[nodiscard]] std::size_t processes() const { return by_process_.size(); }
  [[nodiscard]] std::size_t process_of(std::size_t thread) const { return process_of_[thread]; }
  [[nodiscard]] std::size_t of(std::size_t thread) const { return loads_[thread].tasks; }
  [[nodiscard]] std::size_t least_loaded_sibling(std::size_t thread) const {
    return by_process_[process_of(thread)].begin()->thread;
  }
  [[nodiscard]] std::size_t least_loaded_outside(const std::set<std::size_t>& processes) const {
    const auto found = std::ranges::find_if(
        least_of_each_, [&](const load& one) { return !processes.contains(process_of(one.thread)); });
    MOLDAU_ASSERT(found != least_of_each_.end());
    return found->thread;
  }

  void add_task(std::size_t thread) {
    std::set<load>& process = by_process_[process_of(thread)];
    least_of_each_.erase(*process.begin());
    process.erase(loads_[thread]);
    ++loads_[thread].tasks;
    process.insert(loads_[thread]);
    least_of_each_.insert(*process.begin());
  }

 private:
  struct load {
    std::size_t tasks = 0;
    /// Its place in its process. Each process gets a task before any gets its second.
    std::size_t rank = 0;
    std::size_t thread = 0;
    friend auto operator<=>(const load&, const load&) = default;
  };

  std::vector<load> loads_;
  std::vector<std::size_t> process_of_;
  std::vector<std::set<load>> by_process_;
  std::set<load> least_of_each_;
};

class sticky_assignor {
 public:
  sticky_assignor(std::span<const assignable_thread> threads, std::span<const assignable_subtopology> subtopologies)
      : loads_(threads), out_(threads.size()) {
    std::map<std::string_view, std::span<placement>> by_id;
    for (const assignable_subtopology& part : subtopologies) {
      for (partition_id id{0}; id.value() < part.tasks; ++id) tasks_.push_back({.part = &part, .partition = id});
    }
    std::span<placement> rest = tasks_;
    for (const assignable_subtopology& part : subtopologies) {
      by_id[part.id] = rest.first(static_cast<std::size_t>(part.tasks));
      rest = rest.subspan(static_cast<std::size_t>(part.tasks));
    }
    for (std::size_t thread = 0; thread < threads.size(); ++thread) {
      for (const streams_task& task : *threads[thread].previous) {
        const auto part = by_id.find(task.subtopology);
        const auto index = static_cast<std::size_t>(task.partition.value());
        if (part == by_id.end() || index >= part->second.size()) continue;
        part->second[index].former_threads.push_back(thread);
        if (task.role == task_role::active) part->second[index].former_owner = thread;
      }
    }
  }

  std::vector<task_set> assign(std::int32_t standbys) {
    assign_active_tasks();
    assign_standbys(std::min(static_cast<std::size_t>(standbys), loads_.processes() - 1));
    return std::move(out_);
  }

 private:
  struct placement {
    const assignable_subtopology* part = nullptr;
    partition_id partition;
    std::optional<std::size_t> former_owner = {};
    /// In any role.
    std::vector<std::size_t> former_threads = {};
    /// The processes that have got it, in any role.
    std::set<std::size_t> processes = {};
  };

  void give(placement& task, std::size_t thread, task_role role) {
    const bool is_new_to_process = task.processes.insert(loads_.process_of(thread)).second;
    MOLDAU_ASSERT(is_new_to_process);
    loads_.add_task(thread);
    out_[thread].insert({role, std::string(task.part->id), task.partition});
  }

  void assign_active_tasks() {
    const std::size_t share = tasks_.size() / out_.size();
    std::size_t spare = tasks_.size() % out_.size();
    const auto offer = [&](placement& task, std::size_t thread) {
      const std::size_t load = loads_.of(thread);
      if (!task.processes.empty() || load > share || (load == share && spare == 0)) return;
      if (load == share) --spare;
      give(task, thread, task_role::active);
    };
    // In this order a thread that has too many tasks keeps some of each subtopology.
    std::vector<placement*> by_partition;
    by_partition.reserve(tasks_.size());
    for (placement& task : tasks_) by_partition.push_back(&task);
    std::ranges::sort(by_partition, {}, [](const placement* task) { return std::pair(task->partition, task->part); });
    for (placement* task : by_partition) {
      if (task->former_owner) offer(*task, *task->former_owner);
    }
    for (placement* task : by_partition) {
      for (const std::size_t thread : task->former_threads) offer(*task, thread);
    }
    // The threads of a process share its state directory.
    for (placement* task : by_partition) {
      for (const std::size_t thread : task->former_threads) offer(*task, loads_.least_loaded_sibling(thread));
    }
    for (placement& task : tasks_) {
      offer(task, loads_.least_loaded_outside({}));
      MOLDAU_ASSERT(task.processes.size() == 1);
    }
  }

  void assign_standbys(std::size_t standbys) {
    const auto stateful = static_cast<std::size_t>(
        std::ranges::count_if(tasks_, [](const placement& task) { return task.part->is_stateful; }));
    const std::size_t share = (tasks_.size() + (stateful * standbys) + out_.size() - 1) / out_.size();
    const auto needs_standby = [&](const placement& task) {
      return task.part->is_stateful && task.processes.size() <= standbys;
    };
    const auto may_take = [&](const placement& task, std::size_t thread) {
      return !task.processes.contains(loads_.process_of(thread));
    };
    for (placement& task : tasks_) {
      for (const std::size_t thread : task.former_threads) {
        if (needs_standby(task) && may_take(task, thread) && loads_.of(thread) < share) {
          give(task, thread, task_role::standby);
        }
      }
    }
    for (placement& task : tasks_) {
      while (needs_standby(task)) {
        const std::size_t least = loads_.least_loaded_outside(task.processes);
        // A difference of one task isn't worth a restore.
        const auto former = std::ranges::find_if(task.former_threads, [&](std::size_t thread) {
          return may_take(task, thread) && loads_.of(thread) <= loads_.of(least) + 1;
        });
        give(task, former == task.former_threads.end() ? least : *former, task_role::standby);
      }
    }
  }

  thread_loads loads_;
  std::vector<placement> tasks_;
  std::vector<task_set> out_;
};

}  // namespace

std::vector<task_set> assign_sticky(std::span<const assignable_thread> threads,
                                    std::span<const assignable_subtopology> subtopologies, std::int32_t standbys) {
  MOLDAU_ASSERT(standbys >= 0);
  if (threads.empty()) return {};
  return sticky_assignor(threads, subtopologies).assign(standbys);
}

}  // namespace moldau::coord
