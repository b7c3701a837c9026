#include <chrono>
#include <iostream>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>

using namespace moldau::client;
using namespace std::chrono_literals;

int main(int, char** arguments) {
  const client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  const std::int64_t start_ms = 1'700'000'000'000;
  const std::int64_t minute_ms = 60'000;
  auto producer = producer::make({.client = to_cluster}).value();
  for (int i = 0; i < 10; ++i) {
    producer
        .send({.topic = "measurements",
               .partition = moldau::partition_id(0),
               .value = moldau::as_bytes(std::to_string(i)),
               .timestamp_ms = start_ms + i * minute_ms})
        .get()
        .value();
  }
  // [guide
  auto consumer = consumer::make({.client = to_cluster}).value();
  const moldau::topic_partition first{"measurements", moldau::partition_id(0)};
  const auto next = [&] {
    for (;;) {
      const polled got = consumer.poll(1s).get().value();
      if (!got.batches.empty()) return std::string(moldau::as_text(*got.batches.front().records().front().value));
    }
  };
  consumer.assign({first}).get().value();

  consumer.seek_to_beginning({first}).get().value();
  std::cout << "the first: " << next() << '\n';
  consumer.seek(first, moldau::offset(7)).get().value();
  std::cout << "at offset 7: " << next() << '\n';
  // In milliseconds since 1970: the first record that isn't older.
  consumer.seek_to_time({{first, start_ms + 4 * minute_ms}}).get().value();
  std::cout << "from minute 4 on: " << next() << '\n';

  consumer.seek(first, moldau::offset(6)).get().value();
  std::cout << "behind by " << consumer.lag().get().value().at(first) << '\n';
  // guide]
}
