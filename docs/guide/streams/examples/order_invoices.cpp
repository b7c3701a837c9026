#include <iostream>
#include <moldau/streams_testing/topology_driver.hpp>

// [guide
namespace ms = moldau::streams;

/// Orders are keyed by their number, and their values are "customer:product". Customers are keyed by their id.
ms::builder invoices() {
  ms::builder flow;
  const auto customers = flow.table<std::string, std::string>("customers", {.name = "customers"});
  flow.table<std::string, std::string>("orders", {.name = "orders"})
      .join(
          customers, [](const std::string& order) { return order.substr(0, order.find(':')); },
          [](const std::string& order, const std::string& name) {
            return name + ": " + order.substr(order.find(':') + 1);
          },
          {.step = "invoices"})
      .to_stream()
      .to("invoices");
  return flow;
}
// guide]

int main() {
  using text = std::optional<std::string>;
  moldau::streams_testing::topology_driver driver(invoices());
  driver.send<text, text>("orders", "o1", "c7:tea", 1);
  driver.send<text, text>("customers", "c7", "Anna", 2);
  driver.send<text, text>("customers", "c7", "Anna Novak", 3);
  driver.send<text, text>("orders", "o1", "c8:tea", 4);
  for (const auto& each : driver.take<std::string, text>("invoices")) {
    std::cout << each.key << ' ' << each.value.value_or("deleted") << '\n';
  }
}
