#include <chrono>
#include <filesystem>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/queries.hpp>
#include <thread>

using namespace std::chrono_literals;

// [guide
namespace ms = moldau::streams;
using stock_reader = ms::key_value_reader<std::string, std::string>;

moldau::result<void> print_stock(const ms::application& app) {
  MOLDAU_TRY_ASSIGN(const stock_reader stock, stock_reader::open(app, "stock"));

  auto tea = stock.find("tea").get();
  while (!tea && tea.error().code == ms::query_errc::try_again) {
    std::this_thread::sleep_for(100ms);
    tea = stock.find("tea").get();
  }
  MOLDAU_TRY(tea);
  std::cout << "tea: " << tea->value_or("none") << '\n';

  ms::page_request paging{.limit = 100};
  do {
    MOLDAU_TRY_ASSIGN(const auto page, stock.range("a", "n", paging).get());
    for (const auto& row : page.rows) std::cout << row.key << ": " << row.value << '\n';
    paging.after = page.next;
  } while (!paging.after.empty());
  return {};
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  const std::string state = std::filesystem::temp_directory_path() / "moldau-store-queries-example";
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster).value().create_topics({{.name = "stock", .partitions = 1}}).get().value();
  auto producer = producer::make({.client = cluster}).value();
  for (const auto& [item, amount] : {std::pair("tea", "12"), {"milk", "3"}, {"coffee", "7"}}) {
    producer.send({.topic = "stock", .key = moldau::as_bytes(item), .value = moldau::as_bytes(amount)}).get().value();
  }

  ms::builder flow;
  static_cast<void>(flow.table<std::string, std::string>("stock", {.name = "stock"}));
  auto app = ms::application::start(
                 flow, {.application_id = "store-queries", .bootstrap_servers = {arguments[1]}, .state_dir = state})
                 .value();
  // A query sees only the records that the application has processed.
  while (app.metrics().records.processed < 3 && app.state() != ms::application_state::failed) {
    std::this_thread::sleep_for(100ms);
  }
  print_stock(app).value();
  app.close().value();
  std::filesystem::remove_all(state);
}
