#include <iostream>
#include <moldau/streams/rows.hpp>
#include <moldau/streams_testing/topology_driver.hpp>

// [guide
namespace ms = moldau::streams;

ms::builder order_countries() {
  ms::builder flow;
  const auto customers = ms::row_table(flow, "shop.public.customers", {.name = "customers"});
  ms::row_stream(flow, "orders")
      .select_key([](const ms::row& order) { return order.text("customer"); })
      .join(customers,
            [](const ms::row& order, const ms::row& customer) {
              const auto cents = order.integer("count") * order.decimal("price", 2);
              return ms::row().with_text("country", customer.text("country")).with_decimal("total", cents, 2);
            })
      .to("sales");
  return flow;
}
// guide]

int main() {
  moldau::streams_testing::topology_driver driver(order_countries());
  driver.send<std::string, std::string>("shop.public.customers", R"({"id":7})", R"({"id":7,"country":"CZ"})", 0);
  driver.send<std::string, std::string>("orders", "", R"({"customer":"7","count":"3","price":"2.5"})", 0);
  for (const auto& each : driver.take<std::string, ms::row>("sales")) std::cout << each.value.json() << '\n';
}
