#include "tests/sim/broker_faults.hpp"

#include <fmt/format.h>

#include <chrono>

namespace moldau::scenarios {

rt::duration random_duration(testing::sim::simulator& world, rt::duration most) {
  return rt::duration(static_cast<rt::duration::rep>(world.random().below(static_cast<std::uint64_t>(most.count()))));
}

void strike_broker(testing::sim::simulator& world, broker_group& brokers, fault how, std::size_t victim, verdict& out) {
  testing::sim::host& host = brokers.at(victim).host();
  const testing::sim::host& other = brokers.at((victim + 1 + world.random().below(2)) % 3).host();
  if (!host.running()) return;
  host.core().log().info("fault: {} {}", name(how), host.name());
  switch (how) {
    case fault::kill:
      return host.kill();
    case fault::power_cut:
      return host.crash();
    case fault::stop:
      return brokers.at(victim).stop();
    case fault::pause:
      return host.pause(random_duration(world, std::chrono::seconds(6)));
    case fault::cut:
      return world.net().cut(host, other, world.random().chance(0.5));
    case fault::partition:
      // Clients still reach it.
      world.net().partition(host, other);
      for (std::size_t i = 0; i < brokers.size(); ++i) {
        if (i != victim && world.random().chance(0.7)) world.net().partition(host, brokers.at(i).host());
      }
      return;
    default:
      out.fail(fmt::format("this scenario doesn't know the fault {}", name(how)));
  }
}

}  // namespace moldau::scenarios
