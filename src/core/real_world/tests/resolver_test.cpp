#include "core/real_world/resolver.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "core/real_world/tests/support.hpp"

namespace moldau::real_world {
namespace {

TEST(Resolver, AHangingNameDelaysNeitherOtherNamesNorTheExit) {
  using namespace std::chrono_literals;
  std::promise<void> release;
  const auto lookups_of_dead = std::make_shared<std::atomic<int>>(0);
  const auto lookup = [released = release.get_future().share(),
                       lookups_of_dead](const std::string& name) -> resolver::addresses {
    if (name == "dead") {
      ++*lookups_of_dead;
      released.wait();
    }
    return std::vector<std::string>{"127.0.0.7"};
  };
  run_on_host(1, [&](host& machine) -> rt::task<void> {
    rt::world& world = machine.core(0);
    resolver names(world, lookup);
    for (int i = 0; i < 20; ++i) {
      const auto dead = co_await names.resolve("dead", world.now() + 1ms);
      EXPECT_EQ(dead ? errc::none : dead.error().code, errc::timed_out);
    }
    EXPECT_EQ(co_await names.resolve("alive", world.now() + 60s), std::vector<std::string>{"127.0.0.7"});
  });
  EXPECT_LE(*lookups_of_dead, 1) << "all callers share one thread";
  release.set_value();
}

}  // namespace
}  // namespace moldau::real_world
