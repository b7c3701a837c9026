#include "core/real_world/core_borrower.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "core/bytes/block_pool.hpp"
#include "core/real_world/core.hpp"
#include "core/real_world/tests/support.hpp"
#include "core/real_world/worker_pool.hpp"
#include "core/rt/owning_core.hpp"

namespace moldau::real_world {
namespace {

using namespace std::chrono_literals;

/// Two idle cores whose own threads don't run until a test calls `run`.
class CoreBorrowerTest : public ::testing::Test {
 protected:
  CoreBorrowerTest() {
    for (unsigned index = 0; index < 2; ++index) {
      cores_.push_back(std::make_unique<core_world>(index, cores_, workers_, disks_, base::logger(), true));
      cores_.back()->run_borrowed(rt::time_point::max());
    }
  }
  core_world& core(unsigned index) { return *cores_[index]; }

  worker_pool workers_{1, true};
  disk_services disks_{workers_};
  core_list cores_;
  core_borrower borrower_{workers_};
  std::vector<int> ran_;
};

TEST_F(CoreBorrowerTest, RunsAMessageAndItsReplyWithoutTheCoresThreads) {
  borrower_.begin(rt::time_point::max());
  core(0).post([&] {
    core(1).post([&] {
      core(0).post([&] { ran_.push_back(4); });
      ran_.push_back(3);
    });
    ran_.push_back(1);
  });
  core(0).post([&] { ran_.push_back(2); });
  EXPECT_TRUE(ran_.empty());
  borrower_.run_cores();
  EXPECT_EQ(ran_, (std::vector<int>{1, 2, 3, 4}));
  EXPECT_EQ(core_borrower::current(), nullptr);
}

TEST_F(CoreBorrowerTest, LeavesTheWorkToTheCoresThreadWhenItsTimeIsOver) {
  borrower_.begin(rt::time_point::min());
  core(0).post([&] {
    ran_.push_back(1);
    core(0).stop();
  });
  borrower_.run_cores();
  EXPECT_TRUE(ran_.empty());
  core(0).run();
  EXPECT_EQ(ran_.size(), 1U);
}

TEST_F(CoreBorrowerTest, DoesNotBorrowACoreOfAnotherHost) {
  const worker_pool other_host(1, true);
  core_borrower stranger(other_host);
  stranger.begin(rt::time_point::max());
  core(0).post([&] { ran_.push_back(1); });
  stranger.run_cores();
  EXPECT_TRUE(ran_.empty());
}

TEST_F(CoreBorrowerTest, AnExceptionEndsTheCoresOwnLoop) {
  borrower_.begin(rt::time_point::max());
  core(0).post([] { throw std::runtime_error("broken"); });
  core(0).post([&] { ran_.push_back(1); });
  borrower_.run_cores();
  EXPECT_THROW(core(0).run(), std::runtime_error);
  EXPECT_TRUE(ran_.empty());
}

TEST_F(CoreBorrowerTest, OwnershipFollowsTheCoreAndNotTheThread) {
  std::optional<rt::owning_core> owner;
  core(0).post([&] { owner.emplace(); });
  core(0).run_borrowed(rt::time_point::max());
  core(1).post([&] { ran_.push_back(owner && owner->is_current() ? 1 : 0); });
  core(1).run_borrowed(rt::time_point::max());
  core(0).post([&] { ran_.push_back(owner && owner->is_current() ? 1 : 0); });
  std::thread([&] { core(0).run_borrowed(rt::time_point::max()); }).join();
  EXPECT_EQ(ran_, (std::vector<int>{0, 1}));
}

TEST_F(CoreBorrowerTest, PooledBlocksStayWithTheCore) {
  constexpr std::size_t size = 100;
  const auto is_block_reused = [&](const auto& run_core) {
    void* const block = bytes::block_pool::take(size);
    const auto address = reinterpret_cast<std::uintptr_t>(block);
    core(0).post([&] { bytes::block_pool::give(block, size); });
    run_core();
    bool is_reused = false;
    core(0).post([&] {
      void* const next = bytes::block_pool::take(size);
      is_reused = reinterpret_cast<std::uintptr_t>(next) == address;
      bytes::block_pool::give(next, size);
    });
    core(0).run_borrowed(rt::time_point::max());
    return is_reused;
  };
  // With the address sanitizer nothing is pooled, on either thread.
  const auto run_here = [&] { core(0).run_borrowed(rt::time_point::max()); };
  const bool is_pooled = is_block_reused(run_here);
  EXPECT_EQ(is_block_reused([&] { std::thread(run_here).join(); }), is_pooled);
}

/// Echoes bytes through a socket of `home`, with a call on another core and a worker's job for each.
rt::task<void> relay_bytes(rt::world& home, std::vector<int>& calls, int rounds) {
  const rt::owning_core owner;
  const auto listening = *home.net().listen({.host = "127.0.0.1", .port = 0});
  const auto client = *co_await home.net().connect(listening->local(), 60'000);
  const auto server = *co_await listening->accept();
  for (int round = 0; round < rounds; ++round) {
    const std::string sent = std::to_string(round);
    EXPECT_TRUE(co_await client->write(one(sent)));
    const unsigned target = (home.core() + static_cast<unsigned>(round)) % home.core_count();
    co_await home.call_on(target, [&]() -> rt::task<void> {
      ++calls[target];
      co_await home.on_core(target).offload([] {});
    });
    EXPECT_EQ(co_await read_text(*server, sent.size()), sent);
    if (round % 16 == 0) co_await home.sleep_for(50us);
    EXPECT_TRUE(owner.is_current());
  }
}

TEST(BorrowingHost, LosesNoWakeUpAndRunsEachCoreOnOneThreadAtATime) {
  constexpr unsigned cores = 3;
  constexpr int rounds = 300;
  constexpr int relays_per_core = 2;
  host machine({.cores = cores, .workers = 2, .borrow_cores = true});
  // Plain integers: the thread sanitizer tells if two threads run a core without an order between them.
  std::vector<int> calls(cores);
  const auto main = [&]() -> rt::task<void> {
    rt::gate running;
    for (unsigned relay = 0; relay < cores * relays_per_core; ++relay) {
      running.spawn(machine.core(0).task_on(
          relay % cores, [&, relay] { return relay_bytes(machine.core(relay % cores), calls, rounds); }));
    }
    co_await running.drained();
    machine.stop();
  };
  machine.core(0).post([&] { rt::spawn(main()); });
  machine.run();
  EXPECT_EQ(calls, std::vector<int>(cores, rounds * relays_per_core));
}

TEST(BorrowingHost, RunThrowsAWorkersException) {
  host machine({.cores = 1, .borrow_cores = true});
  machine.core(0).post([&] { machine.core(0).run_on_worker([] { throw std::runtime_error("broken"); }, [] {}); });
  EXPECT_THROW(machine.run(), std::runtime_error);
}

TEST(LoadMeter, IsLightWhileItsThreadSleepsForAThirdOfTheTime) {
  const rt::time_point start(1h);
  load_meter load;
  load.add_sleep(start, start + 2ms);
  EXPECT_TRUE(load.is_light());
  load.add_sleep(start + 11ms, start + 12ms);
  EXPECT_FALSE(load.is_light());
  load.add_sleep(start + 20ms, start + 24ms);
  EXPECT_TRUE(load.is_light());
  load.add_sleep(start + 40ms, start + 40ms);
  EXPECT_FALSE(load.is_light());
}

}  // namespace
}  // namespace moldau::real_world
