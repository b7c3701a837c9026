#include <iostream>
#include <moldau/client/typed.hpp>
#include <moldau/schema/avro_serde.hpp>

// [guide
enum class status { placed, paid };
MOLDAU_AVRO_ENUM(status, "shop.Status", placed, paid);

struct order {
  std::int64_t id = 0;
  status state = status::placed;
  std::optional<std::string> note;
};
MOLDAU_AVRO_RECORD(order, "shop.Order", id, state, note);

void send_order(moldau::client::producer& by, const std::string& registry_url) {
  using namespace moldau::schema;
  const auto registry = registry_client::make({{"schema.registry.url", registry_url}}).value();
  const auto orders = avro_serde<order>::make(registry).value();

  moldau::client::typed_producer out(by, "orders", moldau::serde<std::string>(), orders);
  out.send("alice", {.id = 7, .state = status::paid, .note = "a gift"}).get().value();
}
// guide]

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: avro BOOTSTRAP_SERVER REGISTRY_URL\n";
    return 2;
  }
  auto producer = moldau::client::producer::make({.client = {.bootstrap_servers = {argv[1]}}}).value();
  send_order(producer, argv[2]);
}
