#include <iostream>
#include <latch>
#include <moldau/client/consumer.hpp>
#include <moldau/client/producer.hpp>
#include <thread>

using namespace moldau::client;

int main(int, char** arguments) {
  const client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  auto producer = producer::make({.client = to_cluster}).value();
  for (const char* fruit : {"apples", "pears", "plums"}) {
    producer.send({.topic = "baskets", .partition = moldau::partition_id(0), .value = moldau::as_bytes(fruit)})
        .get()
        .value();
  }
  std::latch all_handled(3);
  // [guide
  auto consumer =
      consumer::make(
          {.client = to_cluster, .group_id = "packers", .offset_reset = offset_reset::earliest, .auto_commit = false})
          .value();
  consumer.subscribe({"baskets"}).get().value();
  // Any thread may end the loop: here one that waits for the third record, mostly one that waits for a signal.
  std::jthread elsewhere([&] {
    all_handled.wait();
    consumer.wakeup();
  });
  for (const consumed_record& record : consumer) {
    std::cout << record.topic << " at " << record.offset.value() << ": " << moldau::as_text(*record.value) << '\n';
    // Up to and with this one.
    if (const auto kept = consumer.commit(record).get(); !kept) std::cerr << kept.error().message << '\n';
    all_handled.count_down();
  }
  const auto ended = consumer.loop_status();
  std::cout << (ended ? "woken" : ended.error().message) << '\n';
  // guide]
}
