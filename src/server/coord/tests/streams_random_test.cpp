#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <map>
#include <random>

#include "server/coord/streams/sticky_assignor.hpp"
#include "server/coord/tests/streams_driver.hpp"

namespace moldau::coord {
namespace {

using testing::streams_thread;
using testing::tasks_text;

std::uint64_t streams_seeds() {
  const char* wanted = std::getenv("MOLDAU_GROUP_SEEDS");  // NOLINT(concurrency-mt-unsafe): no other thread runs
  return wanted == nullptr ? 25 : std::strtoull(wanted, nullptr, 10);
}

/// Threads that come, go, crash and lose responses, with a coordinator that restarts and whose appends fail.
class random_streams {
 public:
  explicit random_streams(std::uint64_t seed) : random_(seed), on_(partitions_) {
    on_.streams.assignment_interval.default_ms = static_cast<std::int32_t>(pick(2) * 1000);
    on_.streams.initial_delay.default_ms = static_cast<std::int32_t>(pick(2) * 3000);
    on_.set_standbys(static_cast<std::int32_t>(pick(3)));
  }

  void step() {
    const std::size_t choice = pick(100);
    on_.append_error = pick(20) == 0 ? errc::not_enough_replicas : errc::none;
    if (threads_.empty() || (choice < 6 && threads_.size() < 7)) {
      threads_.push_back({fmt::format("m{}", ++started_), fmt::format("p{}", pick(3))});
      return;
    }
    const auto thread = std::next(threads_.begin(), static_cast<std::ptrdiff_t>(pick(threads_.size())));
    if (choice < 72) {
      on_.step(*thread);
    } else if (choice < 80) {
      on_.send(thread->request());
      thread->must_report = true;
    } else if (choice < 84) {
      if (pick(2) == 0) on_.leave(*thread);
      threads_.erase(thread);
    } else if (choice < 86) {
      on_.restart();
    } else if (choice < 87) {
      on_.set_standbys(static_cast<std::int32_t>(pick(3)));
    } else if (choice < 88) {
      on_.set_topic(pick(2) == 0 ? "t" : "g-changelog", static_cast<std::int32_t>(1 + pick(5)));
    } else if (choice < 92) {
      partitions_ = static_cast<std::int32_t>(1 + pick(5));
      on_.resize_topics(partitions_);
    } else {
      on_.advance(static_cast<std::int64_t>(pick(12'000)));
    }
    expect_exclusive_tasks();
  }

  /// Also after compaction, which leaves the last record of each key.
  void expect_same_after_replay() {
    if (on_->find_streams("g") == nullptr) return;
    EXPECT_TRUE(on_.replayed()->find_streams("g")->state() == on_.state());
    std::set<std::string_view> seen;
    std::vector<record> compacted;
    for (auto one = on_.log.rbegin(); one != on_.log.rend(); ++one) {
      if (seen.insert(as_text(one->key.view())).second) compacted.insert(compacted.begin(), *one);
    }
    on_.log.swap(compacted);
    EXPECT_TRUE(on_.replayed()->find_streams("g")->state() == on_.state());
    on_.log.swap(compacted);
  }

  void expect_convergence() {
    on_.append_error = errc::none;
    on_.resize_topics(partitions_);
    threads_.push_back({"last", "p0"});
    for (int round = 0; round < 16; ++round) {
      for (streams_thread& thread : threads_) on_.step(thread);
      on_.advance(5000);
    }
    ASSERT_EQ(on_.state().name(), "Stable");
    std::set<std::string> processes;
    std::size_t running = 0;
    for (const streams_thread& thread : threads_) {
      EXPECT_EQ(tasks_text(thread.running), tasks_text(on_.state().target_of(thread.id)));
      processes.insert(thread.process);
      running += thread.running.size();
    }
    const auto standbys = std::min(static_cast<std::size_t>(on_.streams.standbys.default_ms), processes.size() - 1);
    EXPECT_EQ(running, static_cast<std::size_t>(partitions_) * (2 + standbys));
  }

 private:
  std::size_t pick(std::size_t below) { return random_() % below; }

  /// By what the threads run. A thread that the coordinator has removed is fenced when it commits.
  void expect_exclusive_tasks() {
    std::set<streams_task> active;
    std::set<std::pair<std::string, streams_task>> in_process;
    for (const streams_thread& thread : threads_) {
      if (thread.running.empty() || !on_.state().members.contains(thread.id)) continue;
      for (const streams_task& task : thread.running) {
        EXPECT_TRUE(task.role != task_role::active || active.insert(task).second) << tasks_text({task});
        EXPECT_TRUE(in_process.emplace(thread.process, task.as(task_role::active)).second) << tasks_text({task});
      }
    }
  }

  std::mt19937_64 random_;
  std::int32_t partitions_ = 4;
  testing::streams_driver on_;
  std::list<streams_thread> threads_;
  int started_ = 0;
};

TEST(RandomStreams, NeverShareATaskAndConvergeAndReplayAlike) {
  for (std::uint64_t seed = 0; seed < streams_seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    random_streams run(seed);
    for (int i = 1; i <= 300 && !HasFailure(); ++i) {
      run.step();
      if (i % 50 == 0) run.expect_same_after_replay();
    }
    run.expect_convergence();
    run.expect_same_after_replay();
  }
}

task_set active_among(task_set tasks) {
  std::erase_if(tasks, [](const streams_task& task) { return task.role != task_role::active; });
  return tasks;
}

std::vector<task_set> reassign(const std::vector<std::string>& processes, const std::vector<task_set>& previous,
                               std::span<const assignable_subtopology> parts, std::int32_t standbys) {
  std::vector<assignable_thread> threads;
  for (std::size_t i = 0; i < processes.size(); ++i) threads.push_back({processes[i], &previous[i]});
  return assign_sticky(threads, parts, standbys);
}

TEST(RandomStreams, AssignmentsAreCompleteBalancedAndSticky) {
  for (std::uint64_t seed = 0; seed < streams_seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    const auto pick = [&](std::uint64_t below) { return static_cast<std::int32_t>(random() % below); };
    const std::vector<assignable_subtopology> parts{{"0", 1 + pick(12), false}, {"1", 1 + pick(12), true}};
    const std::int32_t standbys = pick(3);
    std::vector<std::string> processes;
    std::vector<task_set> targets;
    for (int joins = 0; joins < 8; ++joins) {
      processes.push_back(std::to_string(pick(4)));
      targets.emplace_back();
      const std::vector<task_set> before = std::exchange(targets, reassign(processes, targets, parts, standbys));
      std::map<streams_task, std::set<std::string>> hosts;
      std::multiset<std::size_t> loads;
      for (std::size_t i = 0; i < targets.size(); ++i) {
        const task_set active = active_among(targets[i]);
        loads.insert(active.size());
        // Only the new thread gains active tasks.
        EXPECT_TRUE(i + 1 == targets.size() || std::ranges::includes(before[i], active));
        for (const streams_task& task : targets[i]) {
          EXPECT_TRUE(hosts[task.as(task_role::active)].insert(processes[i]).second);
        }
      }
      EXPECT_LE(*loads.rbegin() - *loads.begin(), 1U);
      EXPECT_EQ(std::ssize(hosts), parts[0].tasks + parts[1].tasks);
      const auto copies =
          std::min<std::ptrdiff_t>(1 + standbys, std::ssize(std::set(processes.begin(), processes.end())));
      for (const auto& [task, of_task] : hosts) EXPECT_EQ(std::ssize(of_task), task.subtopology == "1" ? copies : 1);
    }
  }
}

TEST(StickyAssignor, GivesALostThreadsTasksToTheirStandbys) {
  const std::vector<assignable_subtopology> parts{{"0", 3, true}};
  const auto task = [](task_role role, int partition) { return streams_task{role, "0", partition_id(partition)}; };
  const std::vector<task_set> previous{{task(task_role::active, 0), task(task_role::standby, 1)},
                                       {task(task_role::active, 1), task(task_role::standby, 2)}};
  const std::vector<task_set> next = reassign({"p", "q"}, previous, parts, 1);
  EXPECT_EQ(tasks_text(next[0]), "0_0 (0_1) (0_2)");
  EXPECT_EQ(tasks_text(next[1]), "0_1 0_2 (0_0)");
}

}  // namespace
}  // namespace moldau::coord
