#include "server/storage/cold_read_limit.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>

#include "server/storage/locate.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::storage::tests {
namespace {

namespace sim = moldau::testing::sim;

TEST(ColdReadLimit, LetsSoManyInFromAllCoresTogether) {
  cold_read_limit limit(2);
  int inside = 0;
  int most = 0;
  int done = 0;
  const auto stay = [&](rt::world& home) -> rt::task<void> {
    const auto place = co_await limit.enter(home);
    most = std::max(most, ++inside);
    co_await home.sleep_for(std::chrono::seconds(1));
    --inside;
    ++done;
  };
  sim::simulator simulator(1);
  sim::host& host = simulator.add_host("broker", 3);
  for (unsigned i = 0; i < 9; ++i) host.spawn(stay(host.core(i % 3)), i % 3);
  EXPECT_TRUE(simulator.run_until([&] { return done == 9; }));
  EXPECT_EQ(most, 2);
}

TEST(ColdReads, LeaveTheLastDescriptorsToWrites) {
  EXPECT_TRUE(check_descriptors({.max = 1024, .left = 65}));
  EXPECT_EQ(check_descriptors({.max = 1024, .left = 64}).error().code, errc::would_block);
}

}  // namespace
}  // namespace moldau::storage::tests
