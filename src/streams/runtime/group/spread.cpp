#include "streams/runtime/group/spread.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <tuple>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/runtime/group/even_out.hpp"

/// Tasks and copies go to instances first, then to the threads of each instance.
namespace moldau::streams {
namespace {

/// How soon an instance could run a task; the first three need no warm-up.
enum class readiness : std::uint8_t { open_and_ready, stored_and_ready, ready, copying, stored, empty };

constexpr bool is_ready(readiness of) {
  return of <= readiness::ready;
}

/// One instance's part in one task.
struct task_stake {
  readiness state = readiness::empty;
  std::int64_t offset_sum = 0;
  bool is_stored = false;
  /// The threads that own the task and that hold its copy now.
  std::optional<std::size_t> owner = {};
  std::optional<std::size_t> holder = {};
  held_copy copy = {};
  /// The copy that this rebalance assigns.
  std::optional<copy_role> given = {};

  [[nodiscard]] bool is_open() const { return holder && copy.progress != copy_progress::closed; }
  [[nodiscard]] bool is_incoming() const { return holder && copy.role == copy_role::incoming; }
  [[nodiscard]] bool is_standby() const {
    return holder && (copy.role == copy_role::standby || copy.role == copy_role::awaited_standby);
  }
};

struct spread_task {
  task_id id;
  bool is_logged = false;
  /// The number of threads that own it: two if one hasn't noticed that it lost the task.
  std::size_t owners = 0;
  /// By instance.
  std::vector<task_stake> stakes = {};
  /// The instance that runs it after this rebalance, and the one that gets it after a warm-up.
  std::size_t active = 0;
  std::optional<std::size_t> target = {};
};

class task_spreader {
 public:
  explicit task_spreader(const spread_request& request) : request_(request), warmups_left_(request.warmups_max) {
    for (const task_id id : request.tasks) {
      tasks_.push_back({.id = id, .is_logged = request.logged.contains(id)});
      tasks_.back().stakes.resize(request.processes.size());
    }
    for (const auto& [id, process] : request.processes) add_process(process);
    for (spread_task& task : tasks_) rate_stakes(task);
  }

  task_spread run() {
    std::vector<loaded_bin> bins = empty_bins();
    const std::vector<std::size_t> waiting = place_tasks(/*logged=*/true, bins);
    // The loads count tasks at their targets, so that the others needn't move again after the warm-ups.
    place_tasks(/*logged=*/false, bins);
    place_standbys(/*may_move=*/waiting.empty());
    for (const std::size_t task : waiting) warm_up(tasks_[task], tasks_[task].target.value());
    for (std::size_t process = 0; process < processes_.size(); ++process) divide(process);
    out_.needs_follow_up |= !out_.is_balanced;
    return std::move(out_);
  }

 private:
  spread_task* find(task_id id) {
    const auto found = std::ranges::lower_bound(tasks_, id, {}, &spread_task::id);
    return found == tasks_.end() || found->id != id ? nullptr : &*found;
  }

  void add_process(const spread_process& process) {
    MOLDAU_ASSERT(!process.threads.empty());
    const std::size_t at = processes_.size();
    processes_.push_back(&process);
    for (const auto& [id, sum] : process.stored) {
      spread_task* const task = find(id);
      if (task == nullptr) continue;
      task->stakes[at].offset_sum = std::max<std::int64_t>(sum, 0);
      task->stakes[at].is_stored = true;
    }
    std::size_t number = 0;
    for (const auto& [member, thread] : process.threads) {
      for (const task_id id : thread.active) {
        spread_task* const task = find(id);
        if (task == nullptr) continue;
        ++task->owners;
        task->stakes[at].owner = number;
      }
      for (const auto& [id, copy] : thread.copies) {
        spread_task* const task = find(id);
        if (task == nullptr) continue;
        task_stake& stake = task->stakes[at];
        if (stake.holder && stake.copy.progress >= copy.progress) continue;
        stake.holder = number;
        stake.copy = copy;
      }
      ++number;
    }
  }

  /// The running owner's offsets are the changelogs' ends. Without one, the most advanced state is the measure.
  void rate_stakes(spread_task& task) const {
    std::optional<std::size_t> runner;
    std::int64_t end = 0;
    for (std::size_t i = 0; i < processes_.size(); ++i) {
      if (task.stakes[i].owner && processes_[i]->current.contains(task.id)) runner = i;
      end = std::max(end, task.stakes[i].offset_sum);
    }
    if (runner) end = task.stakes[*runner].offset_sum;
    for (std::size_t i = 0; i < processes_.size(); ++i) {
      task_stake& stake = task.stakes[i];
      // State far beyond the end belongs to a changelog that has been replaced.
      const bool is_near = std::abs(end - stake.offset_sum) <= request_.acceptable_lag;
      const bool has_caught_up = stake.holder && stake.copy.progress == copy_progress::caught_up;
      if (!task.is_logged || runner == i || is_near || has_caught_up || (task.owners == 0 && stake.is_incoming())) {
        stake.state = stake.is_open()   ? readiness::open_and_ready
                      : stake.is_stored ? readiness::stored_and_ready
                                        : readiness::ready;
      } else if (stake.holder) {
        stake.state = readiness::copying;
      } else if (stake.offset_sum > 0) {
        stake.state = readiness::stored;
      }
    }
  }

  [[nodiscard]] std::vector<loaded_bin> empty_bins() const {
    std::vector<loaded_bin> out;
    out.reserve(processes_.size());
    for (const spread_process* each : processes_) out.push_back({.threads = each->threads.size()});
    return out;
  }

  void add_item(std::size_t task, std::size_t bin, std::vector<placement>& items, std::vector<loaded_bin>& bins) const {
    items.push_back({.task = task, .subtopology = tasks_[task].id.subtopology, .bin = bin, .origin = bin});
    ++bins[bin].load;
  }

  /// The instance that keeps a task unless the balance needs it elsewhere.
  [[nodiscard]] static std::optional<std::size_t> keeper_of(const spread_task& task) {
    for (std::size_t i = 0; i < task.stakes.size(); ++i) {
      const task_stake& stake = task.stakes[i];
      if (task.owners > 0 ? stake.owner && is_ready(stake.state) : stake.is_incoming()) return i;
    }
    return std::nullopt;
  }

  /// Moves that need no warm-up come first, and among them those that interrupt nothing.
  [[nodiscard]] static move_cost cost_at(readiness state, bool interrupts) {
    const int rank = std::to_underlying(state);
    return {is_ready(state) ? 0 : rank, interrupts ? 1 : 0, rank};
  }

  /// Returns the tasks that wait for a warm-up, most urgent first.
  std::vector<std::size_t> place_tasks(bool logged, std::vector<loaded_bin>& bins) {
    std::vector<placement> items;
    std::vector<bool> is_kept(tasks_.size());
    for (std::size_t i = 0; i < tasks_.size(); ++i) {
      const std::optional<std::size_t> keeper = keeper_of(tasks_[i]);
      is_kept[i] = keeper.has_value();
      if (keeper && tasks_[i].is_logged == logged) add_item(i, *keeper, items, bins);
    }
    for (std::size_t i = 0; i < tasks_.size(); ++i) {
      if (is_kept[i] || tasks_[i].is_logged != logged) continue;
      const auto best = index_of_lowest(bins.size(), [&](std::size_t at) {
        const task_stake& stake = tasks_[i].stakes[at];
        const std::int64_t sum = stake.state == readiness::open_and_ready ? 0 : stake.offset_sum;
        return std::optional(std::make_tuple(stake.state, -sum, bins[at].load_per_thread()));
      });
      MOLDAU_ASSERT(is_ready(tasks_[i].stakes[best.value()].state));
      add_item(i, best.value(), items, bins);
    }
    const auto moved = even_out(items, bins, [&](const placement& item, std::size_t to) -> std::optional<move_cost> {
      const readiness state = tasks_[item.task].stakes[to].state;
      return cost_at(state, is_kept[item.task]);
    });
    for (const placement& item : items) tasks_[item.task].active = item.bin;
    std::vector<std::size_t> waiting;
    for (const std::size_t i : moved) {
      spread_task& task = tasks_[items[i].task];
      if (is_ready(task.stakes[items[i].bin].state)) continue;
      task.active = items[i].origin;
      task.target = items[i].bin;
      waiting.push_back(items[i].task);
    }
    return waiting;
  }

  [[nodiscard]] bool may_copy(const spread_task& task, std::size_t process) const {
    return process != task.active && !task.stakes[process].given;
  }

  /// Gives each task standbys up to the wanted number; with `only_kept`, only those that it has already.
  void choose_standbys(bool only_kept, std::vector<placement>& items, std::vector<loaded_bin>& bins) {
    for (std::size_t i = 0; i < tasks_.size(); ++i) {
      spread_task& task = tasks_[i];
      if (!task.is_logged) continue;
      const auto key_of = [&](std::size_t at) -> std::optional<std::tuple<readiness, bool, double>> {
        const task_stake& stake = task.stakes[at];
        if (!may_copy(task, at) || (only_kept && !stake.is_standby())) return std::nullopt;
        // A standby at the task's target saves a warm-up.
        const bool is_target = task.target == at;
        return std::make_tuple(is_target ? readiness::copying : stake.state, !is_target, bins[at].load_per_thread());
      };
      auto count = static_cast<std::size_t>(
          std::ranges::count_if(task.stakes, [](const task_stake& stake) { return stake.given.has_value(); }));
      for (; count < request_.standby_replicas; ++count) {
        const std::optional<std::size_t> best = index_of_lowest(bins.size(), key_of);
        if (!best) break;
        task.stakes[*best].given = copy_role::standby;
        add_item(i, *best, items, bins);
      }
    }
  }

  void place_standbys(bool may_move) {
    std::vector<placement> items;
    std::vector<loaded_bin> bins = empty_bins();
    choose_standbys(/*only_kept=*/true, items, bins);
    choose_standbys(/*only_kept=*/false, items, bins);
    if (!may_move) return;
    std::vector<std::vector<std::size_t>> items_of(tasks_.size());
    for (std::size_t i = 0; i < items.size(); ++i) items_of[items[i].task].push_back(i);
    const auto moved = even_out(items, bins, [&](const placement& item, std::size_t to) -> std::optional<move_cost> {
      const spread_task& task = tasks_[item.task];
      const bool is_taken = std::ranges::any_of(items_of[item.task], [&](std::size_t i) { return items[i].bin == to; });
      if (is_taken || !may_copy(task, to)) return std::nullopt;
      return cost_at(task.stakes[to].state, task.stakes[item.origin].is_standby());
    });
    for (const std::size_t i : moved) {
      spread_task& task = tasks_[items[i].task];
      task_stake& from = task.stakes[items[i].origin];
      task_stake& to = task.stakes[items[i].bin];
      // The old standby stays until the new one could replace it.
      if (!is_ready(to.state) && (is_ready(from.state) || from.is_open())) {
        warm_up(task, items[i].bin);
      } else {
        to.given = std::exchange(from.given, std::nullopt);
      }
    }
  }

  void warm_up(spread_task& task, std::size_t process) {
    out_.is_balanced = false;
    std::optional<copy_role>& given = task.stakes[process].given;
    if (given) {
      given = copy_role::awaited_standby;
    } else if (warmups_left_ > 0) {
      --warmups_left_;
      given = copy_role::warmup;
    }
  }

  /// Adds an instance's tasks of one kind to its threads.
  std::vector<placement> divide_tasks(std::size_t process, bool logged, std::vector<loaded_bin>& threads) {
    // A copy can only be promoted by the thread that has it open.
    const auto is_pinned = [](const task_stake& stake) {
      return !stake.owner && (stake.is_open() || stake.is_incoming());
    };
    std::vector<placement> items;
    std::vector<std::size_t> unplaced;
    for (std::size_t i = 0; i < tasks_.size(); ++i) {
      if (tasks_[i].active != process || tasks_[i].is_logged != logged) continue;
      const task_stake& stake = tasks_[i].stakes[process];
      if (const std::optional<std::size_t> thread = is_pinned(stake) ? stake.holder : stake.owner) {
        add_item(i, *thread, items, threads);
      } else {
        unplaced.push_back(i);
      }
    }
    for (const std::size_t i : unplaced) {
      const auto idlest = std::ranges::min_element(threads, {}, &loaded_bin::load);
      add_item(i, static_cast<std::size_t>(idlest - threads.begin()), items, threads);
    }
    even_out(items, threads, [&](const placement& item, std::size_t) -> std::optional<move_cost> {
      const task_stake& stake = tasks_[item.task].stakes[process];
      if (is_pinned(stake)) return std::nullopt;
      return move_cost(0, stake.owner ? 1 : 0, stake.offset_sum);
    });
    const auto [idlest, busiest] = std::ranges::minmax(threads, {}, &loaded_bin::load);
    out_.needs_follow_up |= busiest.load > idlest.load + 1;
    return items;
  }

  /// `threads` has the loads of the active tasks.
  void divide_copies(std::size_t process, std::vector<loaded_bin> threads, const std::vector<thread_share*>& shares) {
    std::vector<placement> awaited;
    std::vector<placement> standbys;
    std::vector<loaded_bin> standby_loads(threads.size());
    for (const bool is_held : {true, false}) {
      for (std::size_t i = 0; i < tasks_.size(); ++i) {
        const task_stake& stake = tasks_[i].stakes[process];
        if (!stake.given || stake.holder.has_value() != is_held) continue;
        const bool is_standby = stake.given == copy_role::standby;
        const auto idlest = index_of_lowest(threads.size(), [&](std::size_t at) {
          return std::optional(std::make_pair(is_standby ? standby_loads[at].load : 0, threads[at].load));
        });
        add_item(i, stake.holder.value_or(idlest.value()), is_standby ? standbys : awaited,
                 is_standby ? standby_loads : threads);
      }
    }
    even_out(standbys, standby_loads, [&](const placement& item, std::size_t) {
      const task_stake& stake = tasks_[item.task].stakes[process];
      return std::optional(move_cost(0, stake.is_open() ? 1 : 0, stake.offset_sum));
    });
    for (const std::vector<placement>* items : {&awaited, &standbys}) {
      for (const placement& item : *items) {
        const spread_task& task = tasks_[item.task];
        shares[item.bin]->copies[task.id] = task.stakes[process].given.value();
      }
    }
  }

  void divide(std::size_t process) {
    std::vector<thread_share*> shares;
    for (const auto& [member, thread] : processes_[process]->threads) shares.push_back(&out_.threads[member]);
    std::vector<loaded_bin> threads(shares.size());
    for (const bool logged : {true, false}) {
      for (const placement& item : divide_tasks(process, logged, threads)) {
        const spread_task& task = tasks_[item.task];
        MOLDAU_ASSERT(!task.stakes[process].given);
        if (task.owners == 0 || (task.owners == 1 && task.stakes[process].owner == item.bin)) {
          shares[item.bin]->active.push_back(task.id);
          continue;
        }
        // KIP-429: the owner gives the task up and rejoins. The role reserves it for this thread in that round, though
        // the owner's last commit may leave the copy behind again.
        out_.is_balanced = false;
        if (task.is_logged) shares[item.bin]->copies[task.id] = copy_role::incoming;
      }
    }
    for (thread_share* share : shares) std::ranges::sort(share->active);
    divide_copies(process, std::move(threads), shares);
  }

  const spread_request& request_;
  std::vector<const spread_process*> processes_;
  /// In the order of their ids.
  std::vector<spread_task> tasks_;
  std::size_t warmups_left_;
  task_spread out_;
};

}  // namespace

task_spread spread_tasks(const spread_request& request) {
  MOLDAU_ASSERT(std::ranges::is_sorted(request.tasks));
  if (request.processes.empty()) return {};
  return task_spreader(request).run();
}

}  // namespace moldau::streams
