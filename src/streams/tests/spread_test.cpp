#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "streams/runtime/group/spread.hpp"

namespace moldau::streams {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

uuid process(int number) {
  std::array<std::byte, 16> bytes{};
  bytes[15] = static_cast<std::byte>(number);
  return uuid(bytes);
}

std::vector<task_id> tasks(int count) {
  std::vector<task_id> out;
  out.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) out.push_back({0, i});
  return out;
}

/// Instance 1 runs all tasks on thread "a", each with a million offsets; instance 2 has the empty thread "b".
spread_request scale_out(int count) {
  spread_request out{.tasks = tasks(count)};
  out.logged.insert(out.tasks.begin(), out.tasks.end());
  spread_process& old = out.processes[process(1)];
  old.threads["a"].active = out.tasks;
  old.current = out.logged;
  for (const task_id task : out.tasks) old.stored[task] = 1'000'000;
  out.processes[process(2)].threads["b"];
  return out;
}

TEST(Spread, TasksWithoutStateMoveAsSoonAsTheirOwnerHasGivenThemUp) {
  spread_request request = scale_out(4);
  request.logged.clear();
  const task_spread first = spread_tasks(request);
  EXPECT_EQ(first.threads.at("a").active, tasks(2));
  EXPECT_EQ(first.threads.at("b"), thread_share());
  request.processes[process(1)].threads["a"].active = tasks(2);
  EXPECT_THAT(spread_tasks(request).threads.at("b").active, ElementsAre(task_id{0, 2}, task_id{0, 3}));
}

TEST(Spread, ATaskWithoutAnOwnerGoesWhereItsStateIs) {
  spread_request request{.tasks = tasks(2), .logged = {{0, 0}, {0, 1}}};
  request.processes[process(1)] = {.threads = {{"a", {}}}, .stored = {{{0, 1}, 500}, {{0, 0}, 3}}};
  request.processes[process(2)] = {.threads = {{"b", {}}}, .stored = {{{0, 0}, 700}, {{0, 1}, 20}}};
  const task_spread given = spread_tasks(request);
  EXPECT_THAT(given.threads.at("a").active, ElementsAre(task_id{0, 1}));
  EXPECT_THAT(given.threads.at("b").active, ElementsAre(task_id{0, 0}));
}

TEST(Spread, AHandOverGoesOnThoughTheOwnersLastCommitLeavesTheCopyBehind) {
  spread_request request = scale_out(2);
  const task_id task{0, 1};
  EXPECT_THAT(spread_tasks(request).threads.at("b").copies, ElementsAre(Pair(task, copy_role::warmup)));
  held_copy& copy = request.processes[process(2)].threads["b"].copies[task];
  copy = {copy_role::warmup, copy_progress::caught_up};
  EXPECT_THAT(spread_tasks(request).threads.at("b").copies, ElementsAre(Pair(task, copy_role::incoming)));
  copy = {copy_role::incoming, copy_progress::behind};
  request.processes[process(1)].threads["a"].active = tasks(1);
  request.processes[process(1)].current.erase(task);
  EXPECT_THAT(spread_tasks(request).threads.at("b").active, ElementsAre(task));
}

TEST(Spread, StateFarBeyondTheChangelogsEndDoesNotCountAsCaughtUp) {
  spread_request request = scale_out(2);
  request.processes[process(2)].stored[{0, 1}] = 9'000'000;
  EXPECT_EQ(spread_tasks(request).threads.at("a").active, tasks(2));
}

/// A group that does what its assignments say, while instances come and go and copies catch up at random.
class model_group {
 public:
  explicit model_group(unsigned seed) : random_(seed) {
    for (std::int32_t subtopology = 0, count = 1 + below(3); subtopology < count; ++subtopology) {
      const bool is_logged = below(4) > 0;
      for (std::int32_t partition = below(7); partition >= 0; --partition) {
        group_.tasks.push_back({subtopology, partition});
        if (is_logged) group_.logged.insert(group_.tasks.back());
      }
    }
    std::ranges::sort(group_.tasks);
    group_.standby_replicas = static_cast<std::size_t>(below(3));
    group_.warmups_max = 1 + static_cast<std::size_t>(below(3));
    add_instance();
  }

  void run() {
    for (int change = 0; change < 8 && !::testing::Test::HasFailure(); ++change) {
      if (group_.processes.size() > 1 && below(3) == 0) {
        group_.processes.erase(std::next(group_.processes.begin(), below(std::ssize(group_.processes))));
      } else if (group_.processes.size() < 5) {
        add_instance();
      }
      for (int round = below(3); round > 0; --round) rebalance(/*all_catch_up=*/false);
      if (below(2) == 0) settle();
    }
  }

 private:
  static constexpr std::int64_t changelog_end = 1'000'000;

  int below(std::int64_t bound) { return static_cast<int>(random_() % static_cast<std::uint64_t>(bound)); }

  void add_instance() {
    spread_process& added = group_.processes[process(++instances_)];
    for (int thread = below(3); thread >= 0; --thread) added.threads[fmt::format("{}-{}", instances_, thread)];
  }

  [[nodiscard]] static bool has_all_of(const spread_process& instance, task_id task) {
    return instance.stored.contains(task) && instance.stored.at(task) == changelog_end;
  }

  void check_task(task_id task, const task_spread& given) const {
    std::size_t actives = 0;
    std::size_t owners = 0;
    std::size_t standbys = 0;
    bool stays = false;
    const bool is_anywhere =
        std::ranges::any_of(group_.processes, [&](const auto& each) { return has_all_of(each.second, task); });
    for (const auto& [id, instance] : group_.processes) {
      std::size_t replicas = 0;
      const bool is_owned_here = instance.current.contains(task);
      const bool is_open_here =
          std::ranges::any_of(instance.threads, [&](const auto& each) { return each.second.copies.contains(task); });
      for (const auto& [member, thread] : instance.threads) {
        const thread_share& share = given.threads.at(member);
        const bool is_active = std::ranges::binary_search(share.active, task);
        const bool owns = std::ranges::binary_search(thread.active, task);
        const auto copy = share.copies.find(task);
        const bool has_copy = copy != share.copies.end();
        const bool is_incoming = has_copy && copy->second == copy_role::incoming;
        const bool was_incoming = thread.copies.contains(task) && thread.copies.at(task).role == copy_role::incoming;
        actives += is_active;
        owners += owns;
        stays |= is_active && owns;
        replicas += std::size_t{is_active} + std::size_t{has_copy};
        standbys += has_copy && !is_incoming && copy->second != copy_role::warmup;
        if (!is_active && !is_incoming) continue;
        EXPECT_TRUE(!is_anywhere || has_all_of(instance, task) || was_incoming) << "it moves before it has caught up";
        EXPECT_TRUE(is_owned_here || !is_open_here || thread.copies.contains(task)) << "its copy isn't promoted";
      }
      EXPECT_LE(replicas, 1) << "two replicas on one instance";
    }
    EXPECT_EQ(actives, owners == 0 || stays ? 1 : 0) << "it has two owners, or needlessly none";
    const std::size_t wanted = std::min(group_.standby_replicas, group_.processes.size() - 1);
    EXPECT_EQ(standbys, group_.logged.contains(task) ? wanted : 0);
  }

  task_spread rebalance(bool all_catch_up) {
    task_spread given = spread_tasks(group_);
    for (const task_id task : group_.tasks) {
      SCOPED_TRACE(to_string(task));
      check_task(task, given);
    }
    std::size_t warmups = 0;
    for (auto& [id, instance] : group_.processes) {
      instance.current.clear();
      for (auto& [member, thread] : instance.threads) {
        const thread_share& share = given.threads.at(member);
        thread = {.active = share.active};
        for (const task_id task : share.active) {
          instance.current.insert(task);
          instance.stored[task] = group_.logged.contains(task) ? changelog_end : 0;
        }
        for (const auto& [task, role] : share.copies) {
          warmups += role == copy_role::warmup;
          EXPECT_FALSE(is_awaited(role) && has_all_of(instance, task))
              << "its holder would ask for rebalances for ever";
          const bool has_caught_up = all_catch_up || has_all_of(instance, task) || below(2) == 0;
          instance.stored[task] = has_caught_up ? changelog_end : changelog_end / 2;
          thread.copies[task] = {role, has_caught_up ? copy_progress::caught_up : copy_progress::behind};
        }
      }
    }
    EXPECT_LE(warmups, group_.warmups_max);
    return given;
  }

  void settle() {
    task_spread given = rebalance(/*all_catch_up=*/true);
    for (std::size_t round = 0; given.needs_follow_up; ++round) {
      ASSERT_LT(round, 4 * group_.tasks.size() + 4) << "the group doesn't settle";
      given = rebalance(/*all_catch_up=*/true);
    }
    EXPECT_TRUE(given.is_balanced);
    std::vector<std::ptrdiff_t> all;
    std::vector<std::ptrdiff_t> logged;
    for (const auto& [member, share] : given.threads) {
      all.push_back(std::ssize(share.active));
      logged.push_back(std::ranges::count_if(share.active, [&](task_id task) { return group_.logged.contains(task); }));
    }
    EXPECT_LE(std::ranges::max(all) - std::ranges::min(all), 1);
    EXPECT_LE(std::ranges::max(logged) - std::ranges::min(logged), 1);
    EXPECT_TRUE(rebalance(/*all_catch_up=*/true).threads == given.threads) << "a settled group changes";
  }

  std::mt19937 random_;
  spread_request group_;
  int instances_ = 0;
};

TEST(Spread, RandomGroupsKeepEveryRuleAndSettleInBalance) {
  for (unsigned seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    model_group(seed).run();
  }
}

}  // namespace
}  // namespace moldau::streams
