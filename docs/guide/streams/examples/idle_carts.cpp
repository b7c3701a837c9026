#include <chrono>
#include <cstdint>
#include <iostream>
#include <moldau/streams_testing/topology_driver.hpp>
#include <string>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

/// Reports each cart that has had no click for half an hour.
class idle_carts final : public ms::record_processor<std::string, std::string> {
  void init() override {
    last_click_ = store<std::string, std::int64_t>("last-click");
    every(1min, ms::time_kind::stream, [this](std::int64_t now_ms) {
      last_click_.for_each([&](const std::string& cart, std::int64_t click_ms) {
        if (std::chrono::milliseconds(now_ms - click_ms) < 30min) return;
        last_click_.erase(cart);
        forward(cart, "idle");
      });
    });
  }

  void on_record(const ms::record<std::string, std::string>& in) override { last_click_.put(in.key, in.timestamp_ms); }

  ms::store_view<std::string, std::int64_t> last_click_;
};

ms::builder find_idle_carts() {
  ms::builder flow;
  flow.add_store(ms::make_key_value_store("last-click"));
  flow.stream<std::string, std::string>("cart-clicks").process<idle_carts>({"last-click"}).to("idle-carts");
  return flow;
}
// guide]

int main() {
  moldau::streams_testing::topology_driver driver(find_idle_carts());
  driver.send<std::string, std::string>("cart-clicks", "anna", "tea", 0);
  driver.send<std::string, std::string>("cart-clicks", "ben", "milk", 1'800'000);
  for (const auto& each : driver.take<std::string, std::string>("idle-carts")) {
    std::cout << each.key << ' ' << each.value << '\n';
  }
}
