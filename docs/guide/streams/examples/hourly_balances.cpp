#include <chrono>
#include <iostream>
#include <moldau/streams_testing/topology_driver.hpp>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

/// Writes each shop's hourly sales minus its refunds to that shop's own topic.
ms::builder hourly_balances() {
  ms::builder flow;
  const auto sales = flow.stream<std::string, std::int64_t>("sales").group_by_key();  // shop -> cents
  const auto refunds = flow.stream<std::string, std::int64_t>("refunds").group_by_key();
  sales.cogroup<std::int64_t>([](std::int64_t& balance, std::int64_t cents) { balance += cents; })
      .cogroup(refunds, [](std::int64_t& balance, std::int64_t cents) { balance -= cents; })
      .windowed(ms::tumbling(1h).grace(1min))
      .aggregate(0, {.name = "balances"})
      .suppress(ms::until_window_closes())
      .to_stream()
      .to_topic_of([](const ms::windowed<std::string>& shop, std::int64_t) { return "balance-" + shop.key; });
  return flow;
}
// guide]

int main() {
  moldau::streams_testing::topology_driver driver(hourly_balances());
  driver.send<std::string, std::int64_t>("sales", "prague", 500, 1'000);
  driver.send<std::string, std::int64_t>("refunds", "prague", 120, 2'000);
  driver.send<std::string, std::int64_t>("sales", "brno", 90, 3'660'000);
  for (const auto& each : driver.take<ms::windowed<std::string>, std::int64_t>("balance-prague")) {
    std::cout << each.key.key << ' ' << each.value << '\n';
  }
}
