// Many clients stall in the middle of large requests.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "core/bytes/endian.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;

class StalledClients : public testing::broker_fixture {
 protected:
  static constexpr int stalled_count = 400;

  void SetUp() override {
    start("socket.request.max.bytes=16000000\nqueued.max.request.bytes=16000000\n");
    ASSERT_EQ(create_topic("t"), errc::none);
  }
  /// Each sends half of a produce of 1 MB, and then waits until the broker disconnects it.
  void start_stalling(int count) {
    shared_bytes half = shared_bytes::copy_of(as_bytes(std::string(500'000, '\0')));
    bytes::store_be(half.writable().data(), std::int32_t{1'000'000});
    for (int i = 0; i < count; ++i) {
      client_.spawn([](rt::world& world, shared_bytes begun, int& disconnected) -> rt::task<void> {
        auto client = co_await testing::test_client::connect(world, {"broker", 9092});
        if (!client) co_return;
        if (co_await client->send(std::move(begun))) static_cast<void>(co_await client->receive_frame());
        ++disconnected;
      }(client_.core(), half, disconnected_));
    }
  }
  void stall(int count) {
    start_stalling(count);
    world_.run_for(200ms);
  }
  rt::task<void> keep_stalling() {
    for (int i = 0; i < 1'200; ++i) {
      start_stalling(1);
      co_await client_.core().sleep_for(25ms);
    }
  }
  rt::duration time_large_produce() {
    const rt::duration begun = world_.now();
    EXPECT_EQ(produce_values("t", {std::string(900'000, 'v')}).error, errc::none);
    return world_.now() - begun;
  }

  int disconnected_ = 0;
};

TEST_F(StalledClients, DelayALaterProducerOnlyUntilTheFirstStallIsFound) {
  stall(stalled_count);
  EXPECT_LT(time_large_produce(), 5s);
  // The other core has found its first stall by then too.
  for (int i = 0; i < 10; ++i) EXPECT_LT(time_large_produce(), 1s) << i;
}

TEST_F(StalledClients, StarveNoProducerWhileMoreOfThemArrive) {
  stall(stalled_count / 2);
  client_.spawn(keep_stalling());
  for (const rt::duration until = world_.now() + 20s; world_.now() < until;) {
    ASSERT_LT(time_large_produce(), 10s);
    world_.run_for(1s);
  }
}

TEST_F(StalledClients, AreDisconnectedUntilNobodyWaits) {
  stall(stalled_count);
  const auto is_anybody_waiting = [this] {
    return node_->shard_of(0).budget().is_short() || node_->shard_of(1).budget().is_short();
  };
  ASSERT_TRUE(is_anybody_waiting());
  EXPECT_TRUE(world_.run_until([&] { return !is_anybody_waiting(); }, 20s));
  EXPECT_GT(disconnected_, stalled_count * 3 / 4);
}

TEST_F(StalledClients, StayConnectedWhileNobodyWaits) {
  stall(4);
  world_.run_for(30s);
  EXPECT_EQ(disconnected_, 0);
  EXPECT_LT(time_large_produce(), 1s);
}

}  // namespace
}  // namespace moldau::broker
