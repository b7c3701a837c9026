#include <filesystem>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>

// [guide
namespace ms = moldau::streams;

/// Joins each view with its user's country, and counts the views of each country and page.
ms::builder views_by_country() {
  ms::builder flow;
  const auto users = flow.table<std::string, std::string>("users", {.name = "users"});  // id -> country
  flow.stream<std::string, std::string>("views")                                        // id -> page
      .join(users, [](const std::string& page, const std::string& country) { return country + " " + page; })
      .group_by([](const std::string& country_and_page) { return country_and_page; })
      .count({.name = "views-by-country"})
      .to_stream()
      .to("views-by-country");
  return flow;
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  using moldau::as_bytes;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-page-views-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster)
      .value()
      .create_topics({{.name = "users", .configs = {{"cleanup.policy", "compact"}}},
                      {.name = "views"},
                      {.name = "views-by-country"}})
      .get()
      .value();
  auto producer = producer::make({.client = cluster}).value();
  producer.send({.topic = "users", .key = as_bytes("7"), .value = as_bytes("CZ"), .timestamp_ms = 1}).get().value();
  for (const char* page : {"/", "/shop", "/"}) {
    producer.send({.topic = "views", .key = as_bytes("7"), .value = as_bytes(page), .timestamp_ms = 2}).get().value();
  }

  auto app =
      ms::application::start(views_by_country(),
                             {.application_id = "page-views", .bootstrap_servers = {arguments[1]}, .state_dir = state})
          .value();
  auto reader = consumer::make({.client = cluster}).value();
  reader.assign({{{"views-by-country", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
  std::size_t seen = 0;
  for (const auto& record : reader) {
    std::cout << moldau::as_text(*record.key) << ' ' << moldau::serde<std::int64_t>().read(*record.value).value()
              << '\n';
    if (++seen == 3) break;
  }
  app.close().value();
  std::filesystem::remove_all(state);
}
