#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>
#include <string>
#include <utility>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;

/// Counts each page's views per minute. A view's value is its page.
ms::builder views_per_minute() {
  ms::builder flow;
  flow.stream<std::string, std::string>("page-views")
      .filter([](const std::string& page) { return page != "/health"; })
      .group_by([](const std::string& page) { return page; })
      .windowed(ms::tumbling(1min).grace(10s))
      .count({.name = "views"})
      .to_stream()
      .map([](const ms::windowed<std::string>& page, std::int64_t views) {
        return std::pair(page.key + " at " + std::to_string(page.start_ms), std::to_string(views));
      })
      .to("views-per-minute");
  return flow;
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-views-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster).value().create_topics({{.name = "page-views"}, {.name = "views-per-minute"}}).get().value();
  auto producer = producer::make({.client = cluster}).value();
  std::int64_t time_ms = 60'000;
  for (const char* page : {"/shop", "/health", "/shop", "/shop"}) {
    producer.send({.topic = "page-views", .value = moldau::as_bytes(page), .timestamp_ms = time_ms}).get().value();
    time_ms += 20'000;
  }

  auto app = ms::application::start(
                 views_per_minute(),
                 {.application_id = "views-per-minute", .bootstrap_servers = {arguments[1]}, .state_dir = state})
                 .value();
  auto reader = consumer::make({.client = cluster}).value();
  reader.assign({{{"views-per-minute", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
  std::size_t seen = 0;
  for (const auto& record : reader) {
    std::cout << moldau::as_text(*record.key) << ": " << moldau::as_text(*record.value) << '\n';
    if (++seen == 3) break;
  }
  app.close().value();
  std::filesystem::remove_all(state);
}
