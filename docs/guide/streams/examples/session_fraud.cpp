#include <chrono>
#include <filesystem>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>
#include <optional>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

/// Reports a card once its payments in one session exceed 1000.00. A session ends after five minutes without a payment.
ms::builder suspicious_cards() {
  ms::builder flow;
  flow.stream<std::string, std::int64_t>("card-payments")  // card -> cents
      .group_by_key()
      .windowed(ms::sessions(5min).grace(1min))
      .reduce([](std::int64_t sum, std::int64_t cents) { return sum + cents; }, {.name = "spent"})
      .to_stream()
      .filter([](std::optional<std::int64_t> cents) { return cents > 100'000; })
      .map([](const ms::session<std::string>& of, std::int64_t cents) {
        return std::pair(of.key, std::to_string(cents / 100) + " within " +
                                     std::to_string((of.end_ms - of.start_ms) / 1'000) + " s");
      })
      .to("suspicious-cards");
  return flow;
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  using moldau::as_bytes;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-sessions-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster).value().create_topics({{.name = "card-payments"}, {.name = "suspicious-cards"}}).get().value();
  auto producer = producer::make({.client = cluster}).value();
  std::int64_t now_ms = 60'000;
  for (const std::int64_t cents : {40'000, 50'000, 30'000}) {
    std::vector<std::byte> value;
    moldau::serde<std::int64_t>().write(cents, value);
    producer.send({.topic = "card-payments", .key = as_bytes("4711"), .value = value, .timestamp_ms = now_ms})
        .get()
        .value();
    now_ms += 60'000;
  }
  auto app = ms::application::start(
                 suspicious_cards(),
                 {.application_id = "suspicious-cards", .bootstrap_servers = {arguments[1]}, .state_dir = state})
                 .value();
  auto reader = consumer::make({.client = cluster}).value();
  reader.assign({{{"suspicious-cards", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
  std::size_t seen = 0;
  for (const auto& record : reader) {
    std::cout << moldau::as_text(*record.key) << ": " << moldau::as_text(*record.value) << '\n';
    if (++seen == 1) break;
  }
  app.close().value();
  std::filesystem::remove_all(state);
}
