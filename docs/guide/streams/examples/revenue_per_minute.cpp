#include <chrono>
#include <filesystem>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

struct sale {
  std::string product;
  std::int64_t cents = 0;
};

/// Sums each product's revenue per minute, from the orders that are paid within ten minutes. Both topics are keyed by
/// the order's number. An order's value is its product, and a payment's value is its amount in cents.
ms::builder revenue_per_minute() {
  ms::builder flow;
  const auto payments = flow.stream<std::string, std::int64_t>("payments");
  flow.stream<std::string, std::string>("sold")
      .join(payments, [](const std::string& product, std::int64_t cents) { return sale{product, cents}; },
            ms::within(10min).grace(1min), {.step = "paid", .store = "paid"})
      .map([](const sale& s) { return std::pair(s.product, s.cents); })
      .group_by_key()
      .windowed(ms::tumbling(1min).grace(1min))
      .reduce([](std::int64_t sum, std::int64_t cents) { return sum + cents; }, {.name = "revenue"})
      .to_stream()
      .to("revenue");
  return flow;
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  using moldau::as_bytes;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-revenue-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster)
      .value()
      .create_topics({{.name = "sold"}, {.name = "payments"}, {.name = "revenue"}})
      .get()
      .value();
  auto producer = producer::make({.client = cluster}).value();
  std::int64_t now_ms = 60'000;
  for (const auto& [order, cents] : {std::pair("1", 250), std::pair("2", 300)}) {
    std::vector<std::byte> value;
    moldau::serde<std::int64_t>().write(cents, value);
    producer.send({.topic = "sold", .key = as_bytes(order), .value = as_bytes("tea"), .timestamp_ms = now_ms})
        .get()
        .value();
    producer.send({.topic = "payments", .key = as_bytes(order), .value = value, .timestamp_ms = now_ms}).get().value();
    now_ms += 1'000;
  }
  auto app = ms::application::start(
                 revenue_per_minute(),
                 {.application_id = "revenue-per-minute", .bootstrap_servers = {arguments[1]}, .state_dir = state})
                 .value();
  auto reader = consumer::make({.client = cluster}).value();
  reader.assign({{{"revenue", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
  std::size_t seen = 0;
  for (const auto& record : reader) {
    const auto window = moldau::serde<ms::windowed<std::string>>{.size_ms = 60'000}.read(*record.key).value();
    std::cout << window.key << " from second " << window.start_ms / 1'000 << ": "
              << moldau::serde<std::int64_t>().read(*record.value).value() << " cents\n";
    if (++seen == 2) break;
  }
  app.close().value();
  std::filesystem::remove_all(state);
}
