#include <chrono>
#include <iostream>
#include <moldau/streams_testing/topology_driver.hpp>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;
using moldau::streams_testing::topology_driver;

/// Counts each page's clicks per minute, and sends the count when the minute is over.
ms::builder clicks_per_minute() {
  ms::builder flow;
  flow.stream<std::string, std::string>("clicks")  // page -> user
      .group_by_key()
      .windowed(ms::tumbling(1min).grace(0s))
      .count({.name = "clicks"})
      .suppress(ms::until_window_closes())
      .to_stream()
      .map([](const ms::windowed<std::string>& page, std::int64_t clicks) { return std::pair(page.key, clicks); })
      .to("clicks-per-minute");
  return flow;
}

bool a_minute_is_told_once_it_is_over() {
  topology_driver driver(clicks_per_minute());
  driver.send("clicks", "/shop", "anna", 1'000);
  driver.send("clicks", "/shop", "ben", 59'000);
  const bool told_early = !driver.take_bytes("clicks-per-minute").empty();

  driver.restart();  // another instance takes over
  driver.send("clicks", "/", "anna", 61'000);
  const auto told = driver.take<std::string, std::int64_t>("clicks-per-minute");
  return !told_early && told.size() == 1 && told[0].key == "/shop" && told[0].value == 2;
}
// guide]

int main() {
  const bool passed = a_minute_is_told_once_it_is_over();
  std::cout << (passed ? "passed" : "failed") << '\n';
  return passed ? 0 : 1;
}
