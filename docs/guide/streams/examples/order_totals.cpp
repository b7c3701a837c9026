#include <csignal>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <moldau/streams/application.hpp>
#include <moldau_adapters/nlohmann_json.hpp>
#include <thread>

#include <unistd.h>

// [guide
namespace ms = moldau::streams;
using moldau::adapters::json_serde;

struct order {
  std::string customer;
  std::int64_t cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(order, customer, cents)

moldau::result<void> total_orders(const std::string& properties_file) {
  ms::builder flow;
  flow.stream<std::string, order>("orders-json", moldau::serde<std::string>(), json_serde<order>())
      .map([](const order& o) { return std::pair(o.customer, o.cents); })
      .group_by_key()
      .aggregate(std::int64_t{0}, [](std::int64_t sum, std::int64_t cents) { return sum + cents; }, {.name = "totals"})
      .to_stream()
      .to("totals-json", moldau::serde<std::string>(), json_serde<std::int64_t>());

  MOLDAU_TRY_ASSIGN(ms::application_options options, ms::application_options::from_file(properties_file));
  options.on_bad_record = ms::on_error::skip;
  return ms::run_until_signal(flow, std::move(options));
}
// guide]

int main(int, char** arguments) {
  using namespace moldau::client;
  const auto folder = std::filesystem::temp_directory_path() / ("moldau-order-totals-" + std::to_string(getpid()));
  std::filesystem::create_directories(folder);
  std::ofstream(folder / "app.properties")
      << "application.id=order-totals\nbootstrap.servers=" << arguments[1] << "\nstate.dir=" << folder.string() << '\n';
  const client_options cluster{.bootstrap_servers = {arguments[1]}};
  admin::make(cluster).value().create_topics({{.name = "orders-json"}, {.name = "totals-json"}}).get().value();
  auto producer = producer::make({.client = cluster}).value();
  for (const char* text :
       {R"({"customer": "anna", "cents": 250})", "no JSON", R"({"customer": "anna", "cents": 300})"}) {
    producer.send({.topic = "orders-json", .value = moldau::as_bytes(text)}).get().value();
  }

  std::jthread operators([&] {
    auto reader = consumer::make({.client = cluster}).value();
    reader.assign({{{"totals-json", moldau::partition_id(0)}, moldau::offset(0)}}).get().value();
    std::size_t seen = 0;
    for (auto& record : reader) {
      std::cout << moldau::as_text(*record.key) << ' ' << moldau::as_text(*record.value) << '\n';
      if (++seen == 2) break;
    }
    kill(getpid(), SIGTERM);
  });
  total_orders(folder / "app.properties").value();
  std::filesystem::remove_all(folder);
}
