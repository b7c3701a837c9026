#include <iostream>
#include <moldau/client/typed_consumer.hpp>

using namespace moldau::client;

// [guide
struct temperature {
  std::int32_t sensor = 0;
  double degrees = 0;
};

template <>
struct moldau::serde<temperature> {
  using value_type = temperature;
  void write(const temperature& t, std::vector<std::byte>& out) const {
    serde<std::int32_t>().write(t.sensor, out);
    serde<double>().write(t.degrees, out);
  }
  result<temperature> read(bytes_view from) const {
    if (from.size() != 12) return fail(errc::malformed, "a temperature takes 12 bytes");
    return temperature{serde<std::int32_t>().read(from.first(4)).value(), serde<double>().read(from.last(8)).value()};
  }
};

void measure(producer& by) {
  typed_producer<std::string, temperature> out(by, "temperatures");
  out.send("cellar", {.sensor = 7, .degrees = 11.5}).get().value();
}

void show(consumer& from) {
  typed_consumer<std::string, temperature> temperatures(from);
  temperatures.skip_unreadable([](const record_error& why) { std::cout << why.message << '\n'; });
  for (const auto& record : temperatures) {
    std::cout << record.key << ": " << record.value.degrees << '\n';
    if (record.value.degrees < 12) break;
  }
  temperatures.loop_status().value();
}
// guide]

int main(int, char** arguments) {
  auto producer = producer::make({.client = {.bootstrap_servers = {arguments[1]}}}).value();
  producer.send({.topic = "temperatures", .key = moldau::as_bytes("cellar"), .value = moldau::as_bytes("?")})
      .get()
      .value();
  measure(producer);
  auto consumer = consumer::make({.client = {.bootstrap_servers = {arguments[1]}}}).value();
  std::map<moldau::topic_partition, moldau::offset> starts;
  for (const moldau::partition_id id : producer.partitions_of("temperatures").get().value()) {
    starts[{"temperatures", id}] = moldau::offset(0);
  }
  consumer.assign(starts).get().value();
  show(consumer);
}
