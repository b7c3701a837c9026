// Stops of a node whose clients wait for a controller.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <utility>

#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

TEST(StopWithoutAController, EndsTheRequestsThatWaitForOne) {
  testing::sim::simulator world(5, testing::sim::calm());
  verdict found;
  broker_group brokers(world, 4, "", found, controller_roles::dedicated);
  cluster_operator admin(world, brokers, found);
  brokers.start();
  for (std::size_t node = 0; node < 3; ++node) world.net().partition(brokers.at(node).host(), brokers.at(3).host());
  admin.host().spawn([](rt::task<errc> request) -> rt::task<void> {
    static_cast<void>(co_await std::move(request));
  }(admin.create_topic("t", {3}, {})));
  brokers.live(100ms);
  brokers.at(3).stop();
  EXPECT_TRUE(brokers.live_until([&] { return !brokers.at(3).host().running(); }, 7s));
  for (const auto& host : world.hosts()) host->kill();
}

}  // namespace
}  // namespace moldau::scenarios
