#include <chrono>
#include <iostream>
#include <moldau/client/admin.hpp>
#include <moldau/client/producer.hpp>
#include <stop_token>

using namespace moldau::client;
using namespace std::chrono_literals;

// [guide
moldau::async<void> greet(producer& producer, admin& admin, std::stop_token stop) {
  // A call may have a deadline, and end when somebody asks it to.
  const auto topics = co_await admin.list_topics().within(10s).stopped_by(stop);
  if (topics) std::cout << "the cluster answers\n";
  const auto sent = co_await producer.send({.topic = "greetings", .value = moldau::as_bytes("from a coroutine")});
  if (!sent) co_return std::unexpected(sent.error());
  std::cout << "sent\n";
  co_return {};
}
// guide]

int main(int, char** arguments) {
  auto producer = producer::make({.client = {.bootstrap_servers = {arguments[1]}}}).value();
  auto admin = admin::make({.bootstrap_servers = {arguments[1]}}).value();
  std::stop_source stop;
  greet(producer, admin, stop.get_token()).get().value();
}
