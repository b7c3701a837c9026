#include <chrono>
#include <iostream>
#include <moldau/streams_testing/topology_driver.hpp>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

/// Joins each order with the price at the order's time, even if that price arrives up to a minute late.
ms::builder priced_orders() {
  ms::builder flow;
  const auto prices = flow.table<std::string, std::int64_t>("prices", {.name = "prices", .history_ms = 3'600'000});
  flow.stream<std::string, std::int64_t>("orders")  // product -> amount
      .join(
          prices, [](std::int64_t amount, std::int64_t cents) { return amount * cents; }, ms::join_grace(1min),
          "pricing")
      .to("priced-orders");
  return flow;
}
// guide]

int main() {
  moldau::streams_testing::topology_driver driver(priced_orders());
  const auto send = [&](const char* topic, std::int64_t number, std::int64_t time_ms) {
    driver.send<std::string, std::int64_t>(topic, "tea", number, time_ms);
  };
  send("prices", 250, 0);
  send("orders", 2, 10'000);
  send("orders", 2, 30'000);
  send("prices", 300, 20'000);
  send("orders", 1, 90'000);
  for (const auto& each : driver.take<std::string, std::int64_t>("priced-orders")) {
    std::cout << each.key << ' ' << each.value << '\n';
  }
}
