#include <iostream>
#include <moldau/client/producer.hpp>
#include <moldau/client/share_consumer.hpp>
#include <stdexcept>

int main(int, char** arguments) {
  if (arguments[1] == nullptr) return std::cerr << "give a broker's address, such as localhost:9092\n", 2;
  using namespace moldau::client;
  const client_options to_cluster{.bootstrap_servers = {arguments[1]}};
  auto sender = producer::make({.client = to_cluster}).value();
  sender.send({.topic = "invoices", .value = moldau::as_bytes("invoice 17")}).get().value();

  // [guide
  auto worker = share_consumer::make({.client = to_cluster, .group_id = "printers"}).value();
  worker.subscribe({"invoices"}).get().value();
  const auto done = worker.run([&](const share_record& job) {
    if (job.delivery_count == 1) throw std::runtime_error("the printer is out of paper");
    std::cout << moldau::as_text(*job.value) << " is printed at attempt " << job.delivery_count << '\n';
    worker.wakeup();  // Ends the loop; a service would call it from its signal handler.
  });
  if (!done) return std::cerr << done.error().message << '\n', 1;
  // guide]
}
